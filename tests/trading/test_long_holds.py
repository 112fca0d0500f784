"""A site warns at its start exactly if a buyer with default settings would refuse its holds."""

from contextlib import nullcontext

import pytest
from msgspec.structs import replace

from ledger_core import RefusedError
from tangleway.settings import settings_warnings
from tests.support.town.shops import car_park, charger, open_shop
from tests.support.town.tasks import town_of
from tests.support.town.visits import ORDER, anna

HOUR = 3_600


def with_outage(settings, hours, **pricing):
    ledger = replace(settings.ledger, outage_s=hours * HOUR)
    return replace(settings, ledger=ledger, pricing=replace(settings.pricing, **pricing))


@pytest.mark.parametrize(
    ("outage_h", "idle_h", "is_refused"),
    [(48, 1, False), (70, 1, False), (72, 0, True), (144, 0, True), (48, 24, True)],
)
async def test_charger_warns_at_startup_exactly_if_buyers_would_refuse_its_hold_duration(
    outage_h, idle_h, is_refused
):
    town = await town_of("anna", speed=1)
    mill = with_outage(charger(), outage_h, idle_grace_s=idle_h * HOUR)
    assert any("outage_s" in each for each in settings_warnings(mill)) is is_refused

    async with town.playing(limit_s=600), open_shop(town, mill), anna(town) as buyer:
        with pytest.raises(RefusedError, match="much longer") if is_refused else nullcontext():
            await buyer.ask_for(buyer.new_visit(replace(ORDER, energy_wh=20)))


def test_car_parks_warning_about_long_holds_suggests_a_value_that_works():
    assert '"71 h" or less' in "".join(settings_warnings(with_outage(car_park(), 72)))
    assert "outage_s" not in "".join(settings_warnings(with_outage(car_park(), 71)))
