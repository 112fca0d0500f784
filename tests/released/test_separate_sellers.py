"""A release's separate car park and toll gate run again, and keep what they are owed."""

import pytest

from tangleway.node.process import confirm_clock
from tests.integration.support.town_owners import owners_in
from tests.integration.support.whole_site import wait_for
from tests.released.releases import newest_first, record_file
from tests.released.separate_sellers import TOLL, shown
from tests.released.sites import put_folders_back
from tests.released.towns import JOIN
from tests.support.shares import slow_after


@pytest.mark.parametrize("release", slow_after(1, newest_first("separate_sellers")))
def test_parked_car_and_uncollected_toll_of_an_old_release_survive_an_upgrade(
    release, tmp_path, monkeypatch
):
    before = put_folders_back(record_file("separate_sellers", release), tmp_path, home=tmp_path)
    confirm_clock(tmp_path / "street/node/data")  # No validator can confirm the time.
    with owners_in(tmp_path, monkeypatch) as town:
        town.type("ledger run street &")
        town.type(f"parking --name square {JOIN} &")
        town.type(f"toll --name bridge {JOIN} &")

        (parked,) = before["square"]["inside"]
        (inside,) = shown(town, "square/parking.toml")["inside"]
        for key in ("bay", "session", "since_us"):
            assert inside[key] == parked[key]

        def collected_or_owed():
            """A toll whose payment has expired since the recording stays as a debt."""
            tolls = shown(town, "bridge/toll.toml").get("uncollected", [])
            balance = town.facts("wallet show --key-file bridge/toll.key")["balance"]
            is_decided = all(toll["state"] != "trusted" for toll in tolls)
            return is_decided and balance + sum(toll["amount"] for toll in tolls) == 3 * TOLL

        wait_for(collected_or_owed, "the toll of the outage")
