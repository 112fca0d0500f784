"""An installer tests a power cut at a site that has never run."""

import asyncio
from unittest.mock import AsyncMock, patch

from tests.integration.support.whole_site import owner_in


def test_journal_that_the_doctor_has_begun_is_no_sign_of_a_lost_ledger(tmp_path):
    with owner_in(tmp_path) as owner:
        owner.create()
        owner.edit("^emulated = true", "emulated = false")
        with patch("tangleway.cli.doctor.charger.check_up", AsyncMock(return_value=())) as check_up:
            owner.do("doctor charger --power-cut --json")
        asyncio.run(check_up.call_args.kwargs["journal"].note("driver/result", b"passed"))

        owner.edit("^emulated = false", "emulated = true")
        owner.start()
        assert "earlier sales" not in owner.said
        owner.until_outlet(1, "free")
