"""Where a site's energy goes, odd registers, estimated power, and cars that are switched often."""

import math
from dataclasses import replace

import pytest

from charger_agent.staff.stored_accounts import StoredAccounts
from tests.ordinary.sites import cable, scripted
from tests.ordinary.sites.energy_judge import restarts_s
from tests.ordinary.sites.judge import failures
from tests.ordinary.sites.plan import PRICE, WELDED, Stay, Trouble
from tests.ordinary.sites.scripted import played_rightly
from tests.ordinary.sites.stage import Stage, play
from tests.support.shares import slow_after

pytestmark = pytest.mark.heavy

LIFETIME_WH = 2_345_678


def site(driver, *stays, until_s=240, **more):
    """Return a plan that is judged at a given time."""
    return replace(scripted.site(driver, *stays, **more), story_s=0, heals_s=until_s)


def alerts(record):
    return {row.alert for rows in record.shown.values() for row in rows.values()} - {""}


def bend_total(monkeypatch, *, factor=1, more_wh=0, from_s=0, to_s=math.inf):
    """Let each meter's total count wrongly for a time. Its register for the car stays right."""

    class BentMeter(cable.Meter):
        def begin_car(self):
            self.read_now()
            self._plugged_wh = super().energy_wh

        @property
        def energy_wh(self):
            is_wrong = from_s <= cable.story_s() < to_s
            return max(0, LIFETIME_WH + factor * super().energy_wh + more_wh * is_wrong)

        @property
        def session_wh(self):
            return super().energy_wh - self._plugged_wh

    monkeypatch.setattr(cable, "Meter", BentMeter)


@pytest.mark.parametrize(
    ("driver", "factor", "until_s"),
    slow_after(1, [("alfen", 2, 300), ("ocpp16", 2, 300), ("own", 0.6, 720)]),
)
def test_a_register_that_disagrees_with_the_power_raises_an_alert(
    driver, factor, until_s, monkeypatch
):
    bend_total(monkeypatch, factor=factor)
    record = play(site(driver, Stay(1, 0), site_a=8, until_s=until_s))
    assert "bills may be wrong" in record.shown[until_s][1].alert
    assert record.traces[1].power_w(until_s - 1)


@pytest.mark.parametrize(
    ("driver", "more_wh"),
    slow_after(
        1,
        [
            ("keba", 80_000),
            ("keba", 600),
            ("keba", -80_000),
            ("keba", -(10**9)),
            ("alfen", 80_000),
            ("goe", 80_000),
            ("own", -80_000),
            ("ocpp201", 80_000),
        ],
    ),
)
def test_meter_total_that_is_wrong_for_a_few_seconds_is_not_billed(driver, more_wh, monkeypatch):
    bend_total(monkeypatch, more_wh=more_wh, from_s=118, to_s=130)
    record = played_rightly(site(driver, stay := Stay(1, 0), until_s=180))
    assert all(record.traces[1].powers_w(110, 179))
    flowed_wh = record.traces[1].energy_wh(10**6)
    assert record.visits[stay].paid * 1_000 / PRICE == pytest.approx(flowed_wh, abs=40)


def test_slowly_updating_meter_does_not_make_a_go_e_wallbox_interrupt_the_charge():
    plan = site("goe", Stay(1, 0), Stay(2, 60), site_a=20, reads_s=30)
    record = played_rightly(plan)
    assert [restarts_s(record, each) for each in plan.stays] == [[], []]


def test_stations_that_resume_at_full_power_do_not_cause_each_other_repeated_pauses():
    stays = Stay(1, 0), Stay(2, 60)
    habits = ("full after pause", "full events")  # The site sees each excess at once.
    plan = site("ocpp201", *stays, outlet_a=32, site_a=32, habits=habits)
    record = play(plan)
    assert sum(len(restarts_s(record, each)) for each in stays) <= 3
    assert any("paused repeatedly" in row.text for row in record.shown[240].values())
    assert {each.cause for each in failures(plan, record)} <= {"no power"}  # The delay still runs.


@pytest.mark.parametrize("driver", slow_after(1, ["ocpp16", "own"]))
def test_power_derived_from_the_energy_register_is_marked_as_an_estimate(driver):
    plan = site(driver, stay := Stay(1, 0, more_a=-6), habits=("no power values",))
    record = played_rightly(plan)
    assert record.shown[240][1].is_estimate
    assert "estimate" in record.shown[240][1].text
    assert "Power ≈ " in record.visits[stay].page


@pytest.mark.parametrize("driver", slow_after(1, ["own", "keba", "goe"]))
def test_energy_that_flows_while_the_site_is_off_is_recorded(driver):
    troubles = Trouble(WELDED, 1, 50, 150), Trouble("site restart", 1, 100, 80)
    record = played_rightly(site(driver, Stay(1, 0, stops_s=70), troubles=troubles, until_s=300))
    assert record.unsold_wh[1] == pytest.approx(record.traces[1].between_wh(70, 200), abs=30)


@pytest.mark.parametrize("is_saved", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_restart_after_a_sale_does_not_record_its_energy_as_unsold(is_saved, monkeypatch):
    async def save(accounts, usual=StoredAccounts.save):
        if is_saved or not 95 < cable.story_s() < 115:  # as if the site crashed at the sale's end
            await usual(accounts)

    monkeypatch.setattr(StoredAccounts, "save", save)
    monkeypatch.setattr(Stage, "stores_sales", True)
    stays, restart = (Stay(1, 0, leaves_s=100), Stay(1, 150)), Trouble("site restart", 1, 110, 10)
    record = played_rightly(site("ocpp201", *stays, troubles=[restart], until_s=360))
    assert (record.unsold_wh, alerts(record)) == ({1: 0}, set())
