"""A charging site that runs without `site run` watches its kiosk itself."""

import asyncio
from pathlib import Path

import pytest

from tangleway.runtime import end_tasks
from tests.ordinary.nights.plan import Night, Stay
from tests.ordinary.nights.staffed_garage import watch
from tests.visits.virtual_time import wait


async def kinds_at(garage):
    await wait(150)
    return {each.kind for each in (await garage.ask()).alerts}


@pytest.mark.alerts("members-invalid", "kiosk-down")
def test_site_shows_its_kiosks_alert_and_then_that_the_kiosk_is_down():
    async def observe(garage):
        await garage.until(20.01)
        members = Path(garage.site.kiosk.members)
        await asyncio.to_thread(members.write_text, "name,badge,monthly limit\nAnna,04A2,much\n")
        assert await kinds_at(garage) == {"members-invalid"}

        await end_tasks(garage.kiosk_task)
        assert await kinds_at(garage) == {"members-invalid", "kiosk-down"}

    watch(Night([Stay(1, "nobody", 20, 22, 5)]), observe)
