"""A released `[wish]` and its journal charge at home as before."""

import msgspec
import pytest

from ledger_core import parse_records
from tangleway.runtime import MemoryJournal
from tests.released.releases import record_file, record_files
from tests.released.wishes import Night, charge_request
from tests.support.old_journals import plant
from tests.support.town.home_car import HomeCar
from tests.support.town.shops import charger, open_shop
from tests.support.town.town import GRANT, Town


@pytest.mark.parametrize("release", record_files("wishes"))
async def test_home_charge_continues_after_an_upgrade_and_keeps_its_spending_limit(
    release, monkeypatch
):
    night = msgspec.json.decode(record_file("wishes", release).read_bytes(), type=Night)
    town = await Town.of("anna", speed=1)
    car = HomeCar(town, monkeypatch, is_there=False)  # It sleeps, so it could give no new proof.
    for record in map(parse_records, night.records):
        town.ledger._judge(record, at=int(record[0]["issued_at"]))
    await town.clock.advance(night.passed_s)
    for name, entries in night.entries.items():
        journal = town.journals[name] = MemoryJournal()
        await journal.boot_number()
        await plant(journal, night.notes[name])
        for entry in entries:
            await journal.save(entry)

    async with (
        town.playing(step_s=0.5),
        open_shop(town, charger()),
        car.living(wish=charge_request()),
    ):
        await town.clock.sleep(240)
    (charge,) = await car.charges()
    assert charge.ended
    assert (
        GRANT - town.balance("anna")
        == charge.paid
        == pytest.approx(charge_request().at_most, abs=5)
    )
