"""What a feeder offers to whom, and why it refuses."""

import msgspec
import pytest

from tangleway.extras.grid import FeederSettings
from tangleway.extras.grid.capacity_seller import CapacitySeller
from tangleway.negotiation import Booking, Needs, Service, Terms
from tangleway.runtime.clock import ManualClock
from tests.support.dialogues.memories import memory_of
from tests.unit.tangleway.extras.grid.feeder_settings import WHOLE


@pytest.mark.parametrize(
    ("counted_on_w", "is_sold"), [(msgspec.UNSET, True), (10_000, True), (20_000, False)]
)
def test_site_that_assumes_more_guaranteed_power_than_the_feeder_reserves_gets_no_offer(
    counted_on_w: int, is_sold: bool
) -> None:
    """Two settings that disagree would let a site draw what others have booked."""
    clock = ManualClock()
    needs = Needs(guaranteed_w=counted_on_w)
    memory = memory_of(Service.CAPACITY, needs)
    sites = {"north": {"key": memory.partner.hex(), "minimum_w": 10_000}}
    settings = msgspec.convert({**WHOLE, "sites": sites}, FeederSettings)
    seller = CapacitySeller(settings, clock, account=bytes(32))
    wanted = Booking(first_quarter=seller.quarters.now(), powers_w=(5_000,))
    call = msgspec.structs.replace(
        memory.call, needs=msgspec.structs.replace(needs, capacity=wanted)
    )
    answer = seller.offer_or_refuse(memory, call, None)
    if is_sold:
        assert isinstance(answer, Terms)
    else:
        assert answer.reason == (
            "you expect 20000 W without a booking, but only 10000 W are reserved for you: set"
            " the same minimum_w in both settings files"
        )
