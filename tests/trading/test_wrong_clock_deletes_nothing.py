"""Old records are deleted only by a time that the ledger has confirmed."""

from datetime import UTC
from types import SimpleNamespace

import pytest

from charger_agent.sale.waivers import Waiver, Waivers
from charger_agent.staff.events import StaffRow
from charger_agent.staff.minutes import SiteMinute
from charger_agent.staff.quarters import QuarterLog, SiteQuarter
from parking_agent.car_parks.occupancy import OccupancyLog
from parking_agent.gantries.plate_matching import PlateMatching
from parking_agent.gantries.unpaid_crossings import SeenCrossing, UnpaidCrossings
from tangleway.runtime import ClockOffset, CorrectedClock, SqlJournal, SystemClock, confirmed_us

YEAR_US = 365 * 86_400 * 10**6


class Machine:
    """A machine whose clock can be set ahead, and a node that has or has not done the same."""

    def __init__(self):
        self.clock = SystemClock()

    async def jump(self, *, ledger):
        self.clock.ahead_us = -YEAR_US

        async def info():
            at_us = self.clock.now_us() - (0 if ledger == "a year later" else YEAR_US)
            return SimpleNamespace(at_us=at_us, is_unsure=ledger == "unsure")

        if ledger != "silent":
            await ClockOffset().measure(SimpleNamespace(info=info), self.clock)


LEDGERS = pytest.mark.parametrize(
    ("ledger", "kept"), [("silent", 1), ("unsure", 1), ("today", 1), ("a year later", 0)]
)


@pytest.fixture
async def journal(tmp_path):
    opened = await SqlJournal.open(tmp_path / "journal.db", is_story=True)
    yield opened
    await opened.close()


async def test_confirmed_time_does_not_follow_a_later_jump_of_the_clock():
    clock = (machine := Machine()).clock
    assert confirmed_us(clock) == 0
    await machine.jump(ledger="a year later")
    then_us = clock.now_us()

    clock.ahead_us -= YEAR_US
    assert confirmed_us(CorrectedClock(clock)) == pytest.approx(then_us, abs=600 * 10**6)
    clock.ahead_us = 0
    assert confirmed_us(clock) <= clock.now_us()


@LEDGERS
async def test_gantry_keeps_its_unpaid_crossings(ledger, kept, tmp_path):
    machine, file = Machine(), UnpaidCrossings(tmp_path / "ring.plates")
    file.update([SeenCrossing(machine.clock.now_us(), "M-TW 10")], [])
    await machine.jump(ledger=ledger)
    camera = SimpleNamespace(take_plates=list)

    await PlateMatching(camera, file, clock=machine.clock, is_free=lambda: False).save()
    assert len(file.all()) == kept


@LEDGERS
async def test_car_park_keeps_its_occupancy(ledger, kept, journal):
    machine = Machine()
    await OccupancyLog(lambda: 3, clock=machine.clock, journal=journal)._count()
    await machine.jump(ledger=ledger)

    await (log := OccupancyLog(lambda: 1, clock=machine.clock, journal=journal))._count()
    assert [cars for _, cars in log.quarters] == [3] * kept + [1]


@LEDGERS
async def test_charging_site_keeps_its_history_and_waivers(ledger, kept, journal):
    machine = Machine()
    site = SimpleNamespace(ports=machine, journal=journal, zone=UTC)
    await journal.transact(StaffRow.metadata.create_all)
    waivers = Waivers(machine.clock, is_own_kiosk=lambda _: True)
    waivers.by_sale = {b"a": Waiver("payer", 1_000, machine.clock.now_us())}

    async def save():
        log, now_us = QuarterLog(site), machine.clock.now_us()
        log._unsaved = {now_us: SiteQuarter(start_us=now_us)}
        log.minutes._minutes.append(SiteMinute(now_us))
        log.solar._day, log.solar._cars_wh = log.solar._today(), 1.0
        await log.save()

    await save()
    await machine.jump(ledger=ledger)
    await save()

    def rows(table):
        return journal.read_tables(lambda file: file.execute(f"SELECT * FROM {table}").fetchall())

    for table in ("site_quarter", "site_minute", "site_solar_day"):
        assert len(rows(table)) == kept + 1, table
    assert len(waivers._kept()) == kept
