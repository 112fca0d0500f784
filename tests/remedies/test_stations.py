"""The remedies for stations that start no charge let the waiting car charge."""

from unittest.mock import patch

import pytest

from tests.ordinary.sites.stations import HABITS
from tests.remedies.virtual_site import TROUBLED, play, with_outlet
from tests.visits.virtual_time import MINUTE, wait

FULL_W = 11_040
OWN_TAG = "FLEET0001"


class OwnTagsOnly:
    def start(self, payload, *arguments, **keys):
        if payload["idTag"] != OWN_TAG:
            return {"status": "Rejected"}
        return super().start(payload, *arguments, **keys)


@pytest.mark.cures("outlet-fault")
def test_connector_that_its_station_has_disabled_sells_after_the_alerts_command():
    async def steps(site):
        station = site.bays[TROUBLED].station
        station.connectors[1].is_available = False
        station.refresh()
        await site.follow(await site.until_alert("outlet-fault"))

        await site.arrive()
        assert (site.power_w(), await site.alerts()) == (FULL_W, {})

    play(steps)


@pytest.mark.cures("charge-not-started")
def test_station_that_accepts_only_its_own_tags_starts_once_the_option_names_one():
    async def steps(site):
        await site.arrive()
        assert "set id_tag to one of them" in await site.until_alert("charge-not-started")

        await site.restart_with(with_outlet(options={"id_tag": OWN_TAG}))
        await wait(MINUTE)
        assert (site.power_w(), await site.alerts()) == (FULL_W, {})

    with patch.dict(HABITS, {"own tags": OwnTagsOnly}):
        play(steps, habits=("own tags",))


@pytest.mark.cures("device-shared")
def test_outlet_that_named_its_neighbours_connector_sells_once_it_names_its_own():
    async def steps(site):
        await site.restart_with(with_outlet(options={"station": "CP2"}))
        assert "give each outlet its own device" in await site.until_alert("device-shared")

        await site.restart_with(with_outlet(options={"station": "CP1"}))
        await site.arrive()
        assert (site.power_w(), await site.alerts()) == (FULL_W, {})

    play(steps)
