"""The judge of sites notices planted errors."""

from dataclasses import replace

import pytest

from tests.ordinary.sites.judge import failures, findings, outcome
from tests.ordinary.sites.plan import AMPERE_W, PRICE, Device, Plan, Stay, Trouble, generated_plan
from tests.ordinary.sites.record import Form, Record, Row, Trace, Visit
from tests.ordinary.sites.trouble_judge import starved_cars

USUAL = Form("TxProfile", 7, "Absolute")
STAYS, LEAVES = Stay(1, 0), Stay(2, 0, leaves_s=300)
PLAN = Plan("ocpp16", 16, 20, {1: Device(), 2: Device()}, [STAYS, LEAVES])
STOPS = ((0, 10), (200, 0))
MARK = "The site could not see your cable from 1:00 to 2:00. Billed since: %s € for 1 kWh."
WAIVER = "The site could not see your cable from 1:00 to 2:00. Not billed: %s € for 20 kWh."
CAPPED = WAIVER + " Billed since: 0.40 € for 1 kWh."


def observed(amperes=((0, 10), (1_200, 10))):
    """Return the record of two cars with exact bills; the first draws `amperes` from some times."""
    steps = {1: (*amperes, (1_300, 0)), 2: ((0, 10), (300, 0))}
    traces = {n: Trace(*((s, a * AMPERE_W) for s, a in each)) for n, each in steps.items()}
    costs = {n: each.energy_wh(1_300) * PRICE / 1_000 for n, each in traces.items()}
    return Record(
        traces=traces,
        visits={
            STAYS: Visit(0, 1_300, has_paid=True, is_running=True, paid=costs[1]),
            LEAVES: Visit(0, 300, has_paid=True, held=costs[2], paid=costs[2]),
        },
        shown={s: {n: Row(it.power_w(s)) for n, it in traces.items()} for s in (180, 1_200)},
        unsold_wh={1: 0, 2: 0},
        forms={1: [USUAL, USUAL], 2: [USUAL]},
    )


def causes(record, *troubles, **changes):
    return [each.cause for each in failures(replace(PLAN, troubles=troubles, **changes), record)]


def says(visit, page):
    visit.page = visit.last_page = page


def add_to(visit, **euros):
    for name, more in euros.items():
        setattr(visit, name, getattr(visit, name) + more)


@pytest.mark.parametrize(
    ("plant", "found"),
    [
        (lambda it: None, []),
        (lambda it: add_to(it.visits[STAYS], paid=0.03), ["bill too high"]),
        (lambda it: add_to(it.visits[LEAVES], held=40), ["money held"]),
        (lambda it: add_to(it.visits[STAYS], paid=-0.1), ["unaccounted energy"]),
        (lambda it: it.unsold_wh.update({1: 250}), ["false unsold energy"]),
        (lambda it: it.shown[180].update({2: Row(4_000, is_estimate=True)}), []),
        (lambda it: it.shown[1_200].update({1: Row(700, is_estimate=True)}), ["wrong power"]),
        (lambda it: it.shown[180].update({2: Row(20_700, is_estimate=True)}), ["wrong power"]),
        (lambda it: says(it.visits[LEAVES], "The cable was pulled."), []),
        (lambda it: says(it.visits[LEAVES], "Another car has come."), ["false reason"]),
        (lambda it: says(it.visits[LEAVES], "Another car may have come."), ["false reason"]),
        (lambda it: says(it.visits[STAYS], "This outlet is out of order."), ["false reason"]),
        (lambda it: says(it.visits[STAYS], MARK % "0.10"), ["false mark"]),
        (
            lambda it: it.shown[180].update({2: Row(700, "the car takes no more", "", True)}),
            ["estimate believed"],
        ),
        (lambda it: (add_to(it.visits[STAYS], paid=-0.1), it.unsold_wh.update({1: 250})), []),
        (lambda it: it.shown[180].update({2: Row(0)}), ["wrong power"]),
        (lambda it: it.shown[1_200].update({2: Row(0, alert="does not start")}), ["alert"]),
        (lambda it: it.other_alerts.append("kiosk: it is down"), ["alert"]),
        (lambda it: it.lost_profiles.add(1), ["profile lost"]),
        (lambda it: it.forms[1].append(USUAL._replace(level=0)), ["other form"]),
        (lambda it: it.visits.update({Stay(2, 1_200): Visit(1_200, 1_300)}), ["cannot sell"]),
    ],
)
def test_checker_detects_injected_errors_in_bills_power_alerts_and_messages(plant, found):
    plant(record := observed())
    assert causes(record) == found


@pytest.mark.parametrize(
    ("seconds", "kind", "found"),
    [
        (110, "node down", []),
        (140, "node down", ["overload"]),
        (140, "limits ignored", ["overload"]),
        (140, "link down", ["overload"]),
        (140, "reboot", ["overload"]),
        (140, "frozen meter", ["overload"]),
    ],
)
def test_checker_reports_a_lasting_overload_whatever_the_trouble(seconds, kind, found):
    record = observed(((0, 13), (seconds, 10)))
    assert causes(record, Trouble(kind, 1, 0, 100)) == found


@pytest.mark.parametrize(("seconds", "found"), [(10, []), (60, ["overload"])])
def test_checker_gives_no_two_minutes_to_a_station_that_lost_its_limit_in_a_power_cut(
    seconds, found
):
    record = observed(((0, 10), (50, 0), (80, 16), (80 + seconds, 10)))
    troubles = Trouble("reboot", 1, 50, 30), Trouble("link down", 1, 50, 30 + seconds)
    assert causes(record, *troubles) == found


def test_checker_accepts_an_overload_by_a_station_with_a_frozen_meter_that_ignores_its_limits():
    troubles = [Trouble(kind, 1, 0, 100) for kind in ("frozen meter", "limits ignored")]
    found = findings(replace(PLAN, troubles=troubles), observed(((0, 13), (140, 10))))
    assert (outcome(found), found[0].cause) == ("accepted", "overload")


@pytest.mark.parametrize(
    ("retry", "cause"), [((), "no power"), (((400, 25), (500, 0)), "needs its whole rating")]
)
def test_checker_accepts_an_hour_without_power_only_after_a_second_overload(retry, cause):
    record = observed(((0, 16), (100, 0), *retry))
    record.shown[1_200][1] = Row(0, alert="its charge was stopped")
    plan = replace(PLAN, troubles=[Trouble("limits ignored", 1, 0, 600)])
    assert findings(plan, record)[0].cause == cause


def test_checker_reports_unaccounted_energy_even_during_an_outage():
    add_to((record := observed()).visits[STAYS], paid=-0.1)
    assert causes(record, Trouble("link down", 1, 100, 300)) == ["unaccounted energy"]


@pytest.mark.parametrize(("count", "found"), [(3, []), (4, ["interrupted"])])
def test_checker_reports_a_car_that_is_switched_off_more_than_three_times(count, found):
    pauses = [step for n in range(count) for step in ((20 + 30 * n, 0), (25 + 30 * n, 10))]
    assert causes(observed(((0, 10), *pauses))) == found


def test_checker_reports_a_paid_car_that_gets_less_than_its_fair_share():
    assert causes(observed(((0, 8),))) == ["low power"]
    assert causes(observed(STOPS)) == ["no power"]


@pytest.mark.parametrize(
    ("off_s", "later_wh", "expected"),
    [(60, 30, "wrong and empty"), (44_000, 30, "empty"), (44_000, 0, "wrong and empty")],
)
def test_checker_still_lists_a_car_as_uncharged_if_a_twelve_hour_outage_is_the_cause(
    off_s, later_wh, expected
):
    record, outage = observed(STOPS), Trouble("link down", 1, 200, off_s)
    record.visits[STAYS].is_running, record.visits[STAYS].later_wh = False, later_wh
    assert outcome(findings(replace(PLAN, driver="own", troubles=[outage]), record)) == expected


def swapped(*, out_s, got_a, refunded):
    """Return the record of a driver who has paid 1 € for the next car."""
    record, next_car = observed(), Stay(2, 300 + out_s, leaves_s=900)
    record.traces[2] = trace = Trace((0, got_a * AMPERE_W), (300, 0), (400, 9_000), (800, 0))
    record.shown[180][2] = Row(got_a * AMPERE_W)
    paid = trace.energy_wh(900) * PRICE / 1_000
    record.visits[LEAVES] = Visit(
        0, 300, held=paid, paid=paid, refunded=refunded, had_transaction=got_a > 0
    )
    record.visits[next_car] = Visit(next_car.comes_s, 900)
    return record, replace(PLAN, stays=[*PLAN.stays, next_car], site_a=32)


@pytest.mark.parametrize(
    ("trouble", "out_s", "got_a", "refunded", "expected"),
    [
        (Trouble("fault", 2, 290, 100), 60, 10, 0.4, "accepted"),
        (Trouble("fault", 2, 290, 100), 60, 10, 0.3, "wrong"),
        (Trouble("fault", 2, 290, 30), 60, 10, 0.4, "wrong"),
        (Trouble("link down", 2, 290, 100), 60, 10, 0.4, "wrong"),
        (Trouble("node down", 2, 290, 100), 25, 0, 0.4, "accepted"),
        (Trouble("node down", 2, 290, 100), 45, 0, 0.4, "wrong"),
        (Trouble("node down", 2, 290, 100), 25, 10, 0.4, "wrong"),
        (Trouble("link down", 2, 0, 310), 90, 0, 0.4, "accepted"),
    ],
)
def test_checker_accepts_a_car_swap_only_if_it_was_undetectable_and_is_refunded(
    trouble, out_s, got_a, refunded, expected
):
    record, plan = swapped(out_s=out_s, got_a=got_a, refunded=refunded)
    assert outcome(findings(replace(plan, troubles=[trouble]), record)) == expected


def test_checker_accepts_no_bill_for_the_next_car_if_its_driver_has_tried_to_pay():
    record, plan = swapped(out_s=60, got_a=10, refunded=0.4)
    record.visits[plan.stays[-1]].tried_s = 360
    found = causes(record, Trouble("fault", 2, 290, 100), stays=plan.stays, site_a=32)
    assert found == ["bill too high"]


@pytest.mark.parametrize(
    ("page", "staff_text", "found"),
    [
        (CAPPED % "8.00", "cable unseen", []),
        ("", "cable unseen", ["bill too high"]),
        (CAPPED % "4.00", "cable unseen", ["bill too high", "false mark"]),
        (CAPPED % "8.50", "cable unseen", ["waiver above the cap"]),
        (CAPPED % "8.00", "", ["mark hidden from staff"]),
    ],
)
def test_checker_accepts_a_bill_after_a_long_gap_only_beyond_the_cap_and_with_a_mark(
    page, staff_text, found
):
    record, plan = swapped(out_s=60, got_a=10, refunded=0.4)
    record.visits[LEAVES].last_page, record.visits[LEAVES].staff_text = page, staff_text
    assert causes(record, Trouble("fault", 2, 290, 1_200), stays=plan.stays, site_a=32) == found


def test_checker_reports_energy_that_is_given_away_after_a_short_gap():
    record = observed()
    record.visits[STAYS].last_page = WAIVER % "0.40"
    assert causes(record, Trouble("reboot", 1, 100, 60)) == ["needless waiver"]


@pytest.mark.parametrize(
    ("kind", "amperes", "starved"),
    [
        ("frozen meter", (10, 10), []),
        ("frozen meter", (0, 1), [1, 2]),
        ("fault", (0, 1), [2]),
        ("limits ignored", (16, 0), []),
    ],
)
def test_checker_reports_cars_that_do_not_get_their_share_during_a_fault(kind, amperes, starved):
    stays, trouble = [Stay(1, 0), Stay(2, 0)], Trouble(kind, 1, 60, 1_800)
    plan = Plan("keba", 16, 20, {1: Device(), 2: Device()}, stays, [trouble])
    traces = {outlet: Trace((0, each * AMPERE_W)) for outlet, each in enumerate(amperes, 1)}
    record = Record(traces=traces, visits={each: Visit(has_paid=True) for each in stays})
    found = starved_cars(plan, record, is_excused=lambda *_: False)
    assert [outlet for _, outlet, _ in found] == starved


def test_generator_produces_faults_from_seconds_to_hours_long():
    lengths_s = [each.for_s for plan in map(generated_plan, range(300)) for each in plan.troubles]
    for from_s in (10, 300, 900, 2_700):
        assert any(from_s < each < 2.6 * from_s for each in lengths_s)


def test_generator_draws_ratings_from_3_7_to_22_kw_and_lines_with_a_silent_unit():
    plans = [generated_plan(seed) for seed in range(300)]
    ratings = {(round(each.rated_w, -2), each.phases) for each in plans}
    assert ratings >= {(3_700, 1), (4_200, 3), (7_400, 1), (11_000, 3), (22_100, 3)}
    assert {each.phases for each in plans if not each.names_phases} == {1, 3}
    assert sum(bool(each.sleeper) for each in plans) > 20


def test_generated_cars_never_share_an_outlet():
    for plan in map(generated_plan, range(300)):
        for outlet in plan.devices:
            stays = [each for each in plan.stays if each.outlet == outlet]
            times_s = [at_s for each in stays for at_s in (each.comes_s, each.leaves_s or 1e9)]
            assert times_s == sorted(times_s)
