"""A site boots with a clock that is nine hours behind, as a Raspberry Pi does after a power cut."""

import os
import re
import time
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from functools import partial

import pytest

from tests.integration.support.whole_site import owner_in, wait_for
from tests.sites.gate_site import HOUR_PRICE, create, park
from tests.support.project import ROOT

pytestmark = pytest.mark.timeout(900)

BEHIND_S = 9 * 3_600


def set_clock(file, *, ahead_s):
    file.with_suffix(".new").write_text(str(ahead_s))
    file.with_suffix(".new").replace(file)


def shows_entry_since(owner, began):
    """Return whether staff see that the parked car has entered between a given time and now."""
    shown = re.search(r"entered (\S+ \S+),", owner.attempt("site show").stdout)
    seconds = range(-1, round((datetime.now(UTC) - began).total_seconds()) + 1)
    right = {f"{began + timedelta(seconds=each):%d.%m. %H:%M:%S}" for each in seconds}
    return shown is not None and shown[1] in right


@pytest.mark.slow
@pytest.mark.parametrize("patience_s", [4, pytest.param(0, id="default")])
def test_car_park_shows_and_bills_the_right_time_after_the_clock_is_corrected(tmp_path, patience_s):
    clock = tmp_path / "clock"
    set_clock(clock, ahead_s=-BEHIND_S)
    variables = os.environ | {
        "PYTHONPATH": str(ROOT / "tests/support/machines/settable_clock"),
        "CLOCK_FILE": str(clock),
        "CLOCK_PATIENCE_S": str(patience_s),
    }

    def correct_clock(began):
        set_clock(clock, ahead_s=0)
        wait_for(lambda: shows_entry_since(owner, began), "the right time of entry")
        wait_for(lambda: "clock" not in owner.attempt("status").stdout, "the end of the alerts")

    def restart(began):
        assert shows_entry_since(owner, began)
        assert owner.stop() == 0
        owner.start(env=variables)

    with owner_in(tmp_path) as owner:
        create(owner, ["park"])
        owner.start(env=variables)
        began_s = time.monotonic()

        park(owner, meanwhile=partial(correct_clock, datetime.now(UTC)))
        restarted = partial(restart, datetime.now(UTC))
        park(owner, meanwhile=restarted, button="Pay and open the exit")

        billed_s = sum(Decimal(each["EUR"]) for each in owner.sales()) * 3_600 / HOUR_PRICE
        assert 0 < billed_s <= time.monotonic() - began_s + 2
        owner.until_books_agree()
