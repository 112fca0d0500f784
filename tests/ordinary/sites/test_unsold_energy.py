"""No energy is both on a bill and recorded as unsold."""

import pytest

from tests.ordinary.sites.plan import Stay, Trouble
from tests.ordinary.sites.scripted import played_rightly, site

pytestmark = pytest.mark.heavy


def test_what_the_next_purchase_bills_after_a_frozen_meter_is_not_unsold():
    """The meter catches up while its outlet is out of service, and the same car then goes on."""
    troubles = [Trouble("frozen meter", 1, 0, 113)]
    stay = Stay(1, 0, leaves_s=395)
    record = played_rightly(
        site("alfen", stay, troubles=troubles, outlet_a=32, site_a=33, for_s=330)
    )
    assert record.unsold_wh[1] > 0, "the rest of the frozen time is on no bill"
