"""A pulled cable ends a sale without a stop message; one that comes later corrects the bill."""

from unittest.mock import patch

import pytest

from ledger_core import UnavailableError
from tangleway.runtime import Refunds
from tests.visits.habit_stage import arrive, overpaid
from tests.visits.stage import visit
from tests.visits.virtual_time import MINUTE, wait


class HoldsStopBack:
    """Its first stop message waits for `send_stop`, which may correct the register."""

    held = None

    def report(self, connector, transaction, kind, *, trigger):
        if kind == "Ended" and self.held is None:
            self.held = connector, transaction, trigger, connector.energy_wh()
        else:
            super().report(connector, transaction, kind, trigger=trigger)

    def send_stop(self, more_wh):
        connector, transaction, trigger, energy_wh = self.held
        stopped = type(connector)(connector.number, connector.outlet)
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(type(connector), "energy_wh", lambda _: energy_wh + more_wh)
            super().report(stopped, transaction, "Ended", trigger=trigger)


@pytest.mark.parametrize("more_wh", [-500, 500])
@visit(usual=4, drivers=["ocpp16"])
async def test_late_final_meter_value_is_refunded_if_lower_and_billed_to_nobody_if_higher(
    site, more_wh
):
    await site.charger(kw=11, habit=HoldsStopBack)
    first = await arrive(site, 1)
    await wait(5 * MINUTE)
    first.unplug()
    await wait(MINUTE)
    first_wh, second = first.got_wh, await arrive(site, 1)
    await wait(MINUTE)
    site.station.send_stop(more_wh)
    await wait(MINUTE)
    assert second.outlet.power_w == 11_000
    second.unplug()
    await wait(11 * MINUTE)

    unsold = [each.energy_wh for each in site.agent.trade.power.stations["1"].unsold_energy]
    assert unsold == ([500] if more_wh > 0 else [])
    assert await overpaid(site, first, first_wh + min(0, more_wh)) == pytest.approx(0, abs=0.02)
    assert await overpaid(site, second, second.got_wh) == pytest.approx(0, abs=0.02)


@visit(usual=4, drivers=["ocpp16", "ocpp201"], checked="ocpp201")
async def test_refund_of_overbilled_energy_is_retried_until_the_payment_is_final(site):
    await site.charger(kw=11, habit=HoldsStopBack)
    driver = await arrive(site, 1)
    await wait(5 * MINUTE)
    driver.unplug()
    await wait(2 * MINUTE)
    with patch.object(Refunds, "give_back", side_effect=UnavailableError("not final yet")):
        site.station.send_stop(-500)
        await wait(MINUTE)
    await wait(MINUTE)
    assert await overpaid(site, driver, driver.got_wh - 500) == pytest.approx(0, abs=0.02)


@visit(usual=4, drivers=["ocpp16", "ocpp201"])
async def test_false_available_status_does_not_end_a_sale_while_the_meter_advances(site):
    await site.charger(kw=11)
    driver = await arrive(site, 1)
    await wait(MINUTE)
    site.station.status = lambda _: "Available"
    site.station.refresh()
    await wait(3 * MINUTE)
    assert driver.outlet.power_w == 11_000
