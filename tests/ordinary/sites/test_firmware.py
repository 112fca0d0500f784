"""Sites whose stations behave like EVerest or MicroOcpp: the faults that those have shown."""

from dataclasses import replace
from unittest.mock import patch

import pytest

from charger_agent.drivers.ocpp.charger import OcppCharger
from charger_agent.drivers.ocpp.v201.transaction_events import OpenTransactions
from tangleway.lab.fakes.ocpp201 import FakeOcpp201
from tests.ordinary.sites import supply_stage
from tests.ordinary.sites.cable import story_s
from tests.ordinary.sites.judge import findings, outcome
from tests.ordinary.sites.plan import Stay, Trouble
from tests.ordinary.sites.scripted import EVEREST, FULL_W, pay_again, played_rightly, restart, site
from tests.ordinary.sites.stage import Stage, play, until
from tests.ordinary.sites.supply_plan import Operator, Period, Supply, supplied
from tests.support.shares import slow_after
from tests.visits.virtual_time import wait

pytestmark = pytest.mark.heavy

UNKNOWN = (*EVEREST, "other make")
KNOWN = (*UNKNOWN, "starts_once is set")
MICRO_201 = ("microocpp", "no limits")


@pytest.fixture(autouse=True)
def frequent_looks():
    with patch("tests.ordinary.sites.stage.SHOW_INTERVAL_S", 20):
        yield


def one_station(plan):
    """Return a plan whose two outlets belong to one station."""
    plan.devices = {1: plan.devices[2], 2: replace(plan.devices[2], is_second=True)}
    return plan


def rows(record, outlet=1):
    return [each[outlet] for each in record.shown.values()]


# A restart of the site.


@pytest.mark.parametrize("is_upgrade", [False, True])
def test_both_sessions_of_a_two_outlet_station_survive_a_site_restart(is_upgrade, monkeypatch):
    async def add_as_before(book, transaction, token, evse, add=OpenTransactions.add):
        """Up to 0.8.0, a site has saved no EVSE."""
        await add(book, transaction, token, evse * (story_s() > 70))

    if is_upgrade:
        monkeypatch.setattr(OpenTransactions, "add", add_as_before)
    plan = site("ocpp201", Stay(1, 0), Stay(2, 20), troubles=restart(70), site_a=32, for_s=120)
    record = played_rightly(one_station(plan))
    assert [each.power_w(200) for each in record.traces.values()] == [FULL_W, FULL_W]


def test_transaction_started_by_plugging_in_can_be_paid_for_after_a_site_restart():
    async def pay_late(stage, stay, pay=Stage._pay):
        await until(90)
        await pay(stage, stay)

    stay, habits = Stay(2, 0, plugs_first=True), ("starts with cable",)
    plan = site("ocpp201", stay, troubles=restart(30), for_s=150, habits=habits)
    with patch.object(Stage, "_pay", pay_late):
        record = played_rightly(one_station(plan))
    assert record.traces[2].power_w(150) == FULL_W


@pytest.mark.parametrize("driver", slow_after(1, ["ocpp16", "ocpp201"]))
def test_car_queued_for_power_still_charges_after_a_site_restart(driver):
    stays = Stay(1, 0, leaves_s=240, plugs_first=True), Stay(2, 30, plugs_first=True)
    plan = site(driver, *stays, troubles=restart(90), site_a=10, for_s=260, habits=EVEREST)
    trace = play(plan).traces[2]
    assert (trace.energy_wh(110), trace.power_w(340)) == (0, 6_900)


def test_charge_survives_a_site_restart_if_the_station_does_not_resend_its_status():
    stay = Stay(1, 0, plugs_first=True)
    plan = site("ocpp201", stay, troubles=restart(60), site_a=32, for_s=140, habits=MICRO_201)
    assert played_rightly(plan).traces[1].power_w(140) == FULL_W


def test_paid_transaction_is_accepted_if_it_starts_before_a_restarted_site_is_ready(monkeypatch):
    """After a refusal, MicroOcpp would give power and never report it."""

    async def begin_late(charger, token, begin=OcppCharger.begin):
        await wait(5)  # The station has reconnected by then.
        await begin(charger, token)

    monkeypatch.setattr(OcppCharger, "begin", begin_late)
    record = play(site("ocpp201", Stay(1, 0), troubles=restart(15), for_s=120, habits=MICRO_201))
    assert record.traces[1].power_w(140) == rows(record)[-1].power_w == FULL_W


# What staff and drivers see.


def test_an_outlet_gives_its_power_to_the_others_when_its_car_leaves():
    stays = Stay(1, 0, leaves_s=110, plugs_first=True), Stay(2, 10, plugs_first=True)
    record = played_rightly(site("ocpp201", *stays, site_a=20, for_s=200))
    assert (record.shown[140][1].power_w, record.traces[2].power_w(140)) == (0, FULL_W)


def test_gap_in_a_stations_offline_message_queue_raises_no_meter_alert():
    stay, outage = Stay(1, 0, plugs_first=True), Trouble("link down", 1, 60, 301, variant=True)
    plan = site("ocpp201", stay, troubles=[outage], site_a=32, for_s=200, habits=MICRO_201)
    assert not [each.alert for each in rows(played_rightly(plan)) if "bills" in each.alert]


@pytest.mark.parametrize(
    ("kind", "is_silent", "habits"),
    [("link down", False, MICRO_201), ("link down", True, ()), ("site restart", True, MICRO_201)],
)
def test_outlet_is_shown_as_free_if_its_car_left_during_an_outage(kind, is_silent, habits):
    """It leaves just after a meter value, which looks new by the date of the queued status."""
    stay = Stay(1, 0, leaves_s=122.5, plugs_first=True)
    outage = Trouble(kind, 1, 60, 120, variant=is_silent)
    plan = site("ocpp201", stay, troubles=[outage], site_a=32, for_s=120, habits=habits)
    assert rows(played_rightly(plan))[-1].text.startswith("free")


@pytest.mark.parametrize(("driver", "habits"), [("ocpp16", ("microocpp",)), ("ocpp201", MICRO_201)])
def test_station_stuck_on_a_lost_status_message_is_made_to_report_again(driver, habits):
    """The car leaves during a silent outage, and the station keeps waiting for an answer."""
    stay, outage = Stay(1, 0, leaves_s=70, plugs_first=True), Trouble("link down", 1, 50, 60, True)
    plan = site(driver, stay, troubles=[outage], site_a=32, for_s=90, habits=habits)
    assert rows(played_rightly(plan))[-1].text.startswith("free")


@pytest.mark.parametrize(
    ("driver", "habits", "for_s"),
    slow_after(
        2,
        [
            ("ocpp201", MICRO_201, 70),
            ("ocpp16", ("microocpp",), 70),  # Its wait for the cable ends before a ping fails.
            ("ocpp201", MICRO_201, 1_200),
            ("ocpp16", ("microocpp",), 1_200),
        ],
    ),
)
def test_paid_car_charges_once_a_station_with_a_stuck_message_queue_recovers(driver, habits, for_s):
    """The car arrives during a silent outage, so the start is queued behind a lost status."""
    outage = Trouble("link down", 1, 13, for_s, variant=True)
    plan = site(driver, Stay(1, 0), troubles=[outage], site_a=32, for_s=60, habits=habits)
    record = played_rightly(plan)
    trace, (visit,) = record.traces[1], record.visits.values()
    assert trace.power_w(for_s + 60) == FULL_W
    if for_s < 15 * 60:
        assert record.unsold_wh[1] == 0
    else:  # The gap is doubtful, so the driver pays for nothing after its start.
        all_wh = trace.energy_wh(visit.unplugged_s)
        assert (visit.paid, record.unsold_wh[1]) == (0, pytest.approx(all_wh, abs=5))


def test_paid_car_charges_although_its_start_event_names_no_evse_after_a_power_cut(monkeypatch):
    """MicroOcpp stores a start that waits for its cable, but not what it has yet to report."""

    def as_recorded(station, event, *more, leave_out=FakeOcpp201._leave_out_fields, **named):
        leave_out(station, event, *more, **named)
        if event["eventType"] == "Started" and story_s() < 60:
            del event["evse"], event["idToken"], event["meterValue"]
            del event["transactionInfo"]["remoteStartId"]
            event["triggerReason"] = "CablePluggedIn"

    monkeypatch.setattr(FakeOcpp201, "_leave_out_fields", as_recorded)
    stays, cut = (Stay(1, 0), Stay(2, 70)), Trouble("reboot", 1, 13, 20)
    plan = site("ocpp201", *stays, troubles=[cut], site_a=32, for_s=60, habits=MICRO_201)
    trace = played_rightly(one_station(plan)).traces[1]
    assert [trace.power_w(at_s) for at_s in (35, 45, 110)] == [FULL_W] * 3


def test_drivers_page_never_shows_a_full_car_as_charging():
    pages = []

    async def stay_and_look(stage, stay, first=Stage._stay):
        await first(stage, stay)
        for at_s in range(120, 430, 5):
            await until(at_s)
            pages.append(await stage._people[stay].phone.open())

    with patch.object(Stage, "_stay", stay_and_look):
        play(site("ocpp16", Stay(1, 0, needs_wh=100, plugs_first=True), for_s=440))
    assert pages
    assert [each for each in pages if " Charging " in each] == []


# Stations that start only once for each cable.


@pytest.mark.parametrize(
    ("driver", "restarts_s"),
    slow_after(2, [("ocpp16", 350), ("ocpp201", 70), ("ocpp16", 70), ("ocpp201", 350)]),
)
def test_site_learns_that_a_station_starts_once_per_plug_in_and_spares_later_cars_a_replug(
    driver, restarts_s
):
    first = Stay(1, 0, leaves_s=330, plugs_first=True, stops_s=60)
    second = Stay(1, 400, plugs_first=True, stops_s=460)
    restart = Trouble("site restart", 1, restarts_s, 10, variant=True)
    plan = site(driver, first, second, troubles=[restart], for_s=220, habits=UNKNOWN)
    with patch.object(Stage, "_stay", pay_again):
        record = play(plan)

    assert "plug it in again" in record.visits[first].page
    alert = record.shown[220][1].alert
    assert "once for each cable" in alert
    assert "id_tag" not in alert
    assert [record.traces[1].power_w(at_s) for at_s in (490, 530)] == [0, FULL_W]


@pytest.mark.parametrize("driver", slow_after(1, ["ocpp201", "ocpp16"]))
def test_one_refusal_to_start_again_without_a_replug_does_not_force_later_cars_to_replug(driver):
    first = Stay(1, 0, leaves_s=330, plugs_first=True, stops_s=60)
    second = Stay(1, 400, plugs_first=True, stops_s=460)
    plan = site(driver, first, second, troubles=[Trouble("starts refused", 1, 70, 200)], for_s=220)
    with patch.object(Stage, "_stay", pay_again):
        record = play(plan)
    assert [record.traces[1].power_w(at_s) for at_s in (490, 530)] == [0, FULL_W]


@pytest.mark.parametrize(("at_s", "causes"), [(0, ["plugs in again"]), (60, [])])
def test_everest_needs_a_replug_only_if_a_fault_occurs_before_the_start(at_s, causes):
    stay, fault = Stay(1, 0, plugs_first=True), Trouble("fault", 1, at_s + 1, 3)
    plan = site("ocpp201", stay, troubles=[fault], habits=EVEREST)
    assert [each.cause for each in findings(plan, played_rightly(plan))] == causes


@pytest.mark.parametrize(
    ("driver", "from_s", "for_s", "habits"),
    slow_after(
        1,
        [
            ("ocpp16", 60, 150, EVEREST),
            ("ocpp201", 0, 200, EVEREST),  # It refuses the first limit, too.
            ("ocpp201", 60, 900, KNOWN),
        ],
    ),
)
def test_refused_limits_do_not_end_a_transaction_at_an_everest_station(
    driver, from_s, for_s, habits
):
    refusals = [Trouble("limits refused", 1, from_s, for_s)]
    plan = site(driver, Stay(1, 0), Stay(2, 80), troubles=refusals, for_s=300, habits=habits)
    assert findings(plan, play(plan)) == []


@pytest.mark.parametrize(
    ("driver", "from_s", "for_s", "variant"),
    slow_after(
        2,
        [
            ("ocpp16", 60, 200, True),
            ("ocpp201", 0, 200, False),
            ("ocpp201", 60, 900, True),
            ("ocpp16", 60, 900, False),
        ],
    ),
)
def test_everest_station_charges_when_its_frozen_meter_works_again(driver, from_s, for_s, variant):
    frozen = Trouble("frozen meter", 1, from_s, for_s, variant=variant)
    plan = site(driver, Stay(1, 0), troubles=[frozen], for_s=600, habits=EVEREST)
    record = play(plan)
    assert findings(plan, record) == []
    assert record.traces[1].power_w(frozen.ends_s + 590) == FULL_W


def test_everest_station_charges_once_the_ledger_node_is_back_after_an_early_outage():
    outage = Trouble("node down", 1, 11, 60, variant=True)
    plan = site("ocpp16", Stay(1, 0), troubles=[outage], for_s=120, habits=KNOWN)
    record = play(plan)
    assert findings(plan, record) == []
    assert [record.traces[1].power_w(at_s) for at_s in (25, 60, 150)] == [FULL_W, 0, FULL_W]


def test_everest_station_that_refuses_limits_is_stopped_if_it_overloads_the_site():
    refusals = [Trouble("limits refused", 1, 60, 300)]
    plan = site("ocpp16", Stay(1, 0), troubles=refusals, for_s=30, habits=KNOWN)
    supply = Supply(32, operator=Operator(Period(100, 300, amperes=8)))
    trace = supply_stage.play(supplied(plan, supply)).traces[1]
    assert [trace.power_w(at_s) for at_s in (90, 220)] == [FULL_W, 0]


@pytest.mark.parametrize(("for_s", "later_w"), [(200, [FULL_W / 2] * 2), (600, [FULL_W, 0])])
def test_car_gets_no_power_while_a_neighbouring_station_ignores_its_limits(for_s, later_w):
    deaf, habits = Trouble("limits ignored", 1, 60, for_s), (*KNOWN, "full while ignoring")
    plan = site("ocpp16", Stay(1, 0), Stay(2, 80), troubles=[deaf], habits=habits)
    plan.story_s, plan.heals_s = 80, 440
    record = play(plan)
    assert [each.power_w(250) for each in record.traces.values()] == [FULL_W, 0]
    assert "limit" in record.shown[240][1].alert
    assert [each.power_w(510) for each in record.traces.values()] == later_w


@pytest.mark.parametrize(
    ("kind", "for_s", "habits"),
    [("site restart", 18, ("boots on reconnect",)), ("link down", 90, ("holds queue",))],
)
def test_start_delayed_in_the_stations_offline_queue_is_not_treated_as_lost(kind, for_s, habits):
    outage = Trouble(kind, 1, 13, for_s, variant=kind == "site restart")
    plan = site("ocpp16", Stay(1, 0), troubles=[outage], for_s=120, habits=habits)
    assert findings(plan, play(plan)) == []


def test_checker_excuses_a_forced_replug_only_if_the_site_did_not_know_the_station_model():
    outage = Trouble("node down", 1, 11, 60, variant=True)
    plan = site("ocpp16", Stay(1, 0), troubles=[outage], habits=UNKNOWN)
    record = play(plan)
    assert outcome(findings(plan, record)) == "empty"
    plan.devices[1].habits = KNOWN
    assert outcome(findings(plan, record)) == "wrong and empty"


def test_transaction_whose_first_event_was_lost_is_matched_to_the_waiting_purchase():
    stays, outage = (Stay(1, 0, leaves_s=50), Stay(1, 100)), Trouble("messages lost", 1, 115, 100)
    plan = site("ocpp201", *stays, troubles=[outage], for_s=120, habits=EVEREST)
    assert findings(plan, play(plan)) == []
