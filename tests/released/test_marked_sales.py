"""A marked sale keeps its gap after an upgrade, and a station its learned quirks."""

import json

import pytest
from structlog import get_logger

from charger_agent.drivers import MemoryNotes
from charger_agent.drivers.ocpp.learned_quirks import LearnedQuirksStore
from ledger_core import TOKENS, using_currency
from ledger_core.units import US_PER_S
from tests.integration.support.marked_sale import SETTINGS
from tests.released.marked_sales import DEVICE, OUTAGE_S, QUIRKS
from tests.released.releases import recorded
from tests.released.stations import Forecourt, in_virtual_time
from tests.released.stored import put_back
from tests.released.stored_town import town_of
from tests.support.processes.running_command import run_here
from tests.support.town.town import GRANT

LEFT = recorded("marked_sales")
"""Recorded by `marked_sales.py` with each release."""


def cases(prefix):
    return pytest.mark.parametrize("name", [name for name in LEFT if name.startswith(prefix)])


@cases("running")
def test_running_sale_still_records_when_its_station_was_offline_after_an_upgrade(name):
    async def stop_after_the_upgrade():
        version = name.removeprefix("running, ").rpartition(" at ")[0]
        court = Forecourt(f"{version}, any profile")
        town = await town_of(LEFT[name], court.town, outage_s=10)
        court.put_stations_back(LEFT[name]["stations"])
        async with court.open() as at:
            await town.clock.sleep(120)
            live = at.kiosk.live("first")
            live.stop()
            await live.is_over.wait()
            assert live.sale.paid == town.balance("mill") - GRANT
            return live.sale.gap

    gap = in_virtual_time(stop_after_the_upgrade())
    assert (gap.until_us - gap.from_us) / US_PER_S == pytest.approx(OUTAGE_S, abs=90)


@cases("ended")
def test_sale_of_an_old_release_still_lists_the_energy_and_cost_billed_during_an_outage(
    name, tmp_path
):
    put_back(LEFT[name], tmp_path / "journal.db")
    settings = tmp_path / "seller.toml"
    settings.write_text(SETTINGS)
    with using_currency(TOKENS):
        listed = run_here("sessions", "list", "--data", settings, "--since", "2027-01-05", "--json")
    (row,) = json.loads(listed.stdout)["rows"]
    assert (row["gap"]["energy_wh"], row["gap"]["amount"]) == (12_300, 4_920_000)


@cases("quirks")
async def test_a_station_keeps_its_learned_quirks(name):
    notes = MemoryNotes()
    for key, value in LEFT[name].items():
        await notes.note(key, bytes.fromhex(value))
    store = LearnedQuirksStore("CP1", notes=notes, log=get_logger())
    await store.load(DEVICE)
    assert {quirk: getattr(store.known, quirk) for quirk in QUIRKS} == QUIRKS
