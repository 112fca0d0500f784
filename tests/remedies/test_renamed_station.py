"""An owner renames a station during a charge, in the station and in the settings."""

import pytest

from tests.remedies.virtual_site import TROUBLED, play, with_outlet
from tests.support.shares import slow_after
from tests.visits.virtual_time import MINUTE, wait


@pytest.mark.parametrize("driver", slow_after(1, ["ocpp16", "ocpp201"]))
def test_charge_keeps_its_transaction_at_a_renamed_station_that_starts_only_once(driver):
    async def steps(site):
        await site.arrive()
        station = site.bays[TROUBLED].station
        transaction = station.connectors[1].transaction
        station.link._url = station.link._url.replace("CP1", "North")
        await site.restart_with(with_outlet(options={"station": "North"}))
        await wait(2 * MINUTE)
        assert site.power_w() > 0
        assert station.connectors[1].transaction is transaction

    play(steps, driver, habits=("everest",))
