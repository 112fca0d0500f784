"""An alert, a row or a page ends with its cause."""

import pytest

from tests.ordinary.pins import plan_of
from tests.ordinary.sites.judge import outcome
from tests.ordinary.sites.plan import Stay, Trouble
from tests.ordinary.sites.record import Row
from tests.ordinary.sites.scripted import FULL_W, played_rightly, site
from tests.ordinary.sites.stage import play
from tests.ordinary.sites.twin_judge import differences, played_with_twin
from tests.ordinary.sites.twin_stage import Look, looking
from tests.support.shares import slow_after

CHARGING = Row(FULL_W, "charging, 11 of 11 kW: station's maximum")
PAGE = "Charging 0.82 € Energy 2.03 kWh Time 1 h 2 min Price now: 0.40 €/kWh Stop Pause"
HEALTHY = Look({1: CHARGING}, set(), {}, {1: PAGE}, {})


@pytest.mark.parametrize(
    ("change", "causes"),
    [
        ({"sale_pages": {1: PAGE.replace("2.03 kWh Time 1 h", "1.5 kWh Time")}}, []),
        ({"alerts": {("1", "limit-ignored", "it ignores")}}, ["alert outlasts its cause"]),
        ({"rows": {1: CHARGING._replace(power_w=4_140)}}, ["row outlasts its cause"]),
        ({"rows": {1: CHARGING._replace(text="charging, late")}}, ["row outlasts its cause"]),
        ({"outlet_pages": {1: "It is out of order."}}, ["page outlasts its cause"]),
        ({"sale_pages": {1: f"The charger is offline. {PAGE}"}}, ["page outlasts its cause"]),
    ],
)
def test_judge_notices_a_planted_difference_but_not_one_of_energy(change, causes):
    found = differences(site("own", Stay(1, 0)), HEALTHY._replace(**change), HEALTHY)
    assert [each.cause for each in found] == causes


@pytest.mark.parametrize(
    ("text", "count"), [("resting, the car takes no power", 0), ("offline, it does not answer", 1)]
)
def test_judge_lets_a_car_be_full_sooner_but_still_notices_a_failure_there(text, count):
    look = HEALTHY._replace(rows={1: Row(0, text)}, full_s={1: 500})
    assert len([*differences(site("own", Stay(1, 0)), look, HEALTHY)]) == count


@pytest.mark.parametrize(("headline", "count"), [("Waiting", 0), ("No connection", 1)])
def test_judge_lets_a_waiting_car_have_figures_only_at_one_site_but_reads_the_rest(headline, count):
    figures = "0.00 € Of at most 50.00 € Energy 0.01 kWh Power 0.0 kW Time 30 s"
    rows = {1: Row(0, "waiting, waits its turn: phase limit shared by 2 cars")}
    twin = Look(rows, set(), {}, {1: "Waiting Price now: 0.40 €/kWh Stop Pause"}, {})
    look = twin._replace(sale_pages={1: f"{headline} {figures} Price now: 0.40 €/kWh Stop Pause"})
    assert len([*differences(site("own", Stay(1, 0)), look, twin)]) == count


@pytest.mark.parametrize(("more_a", "count"), [(-1.5, 0), (0, 1)])
def test_judge_lets_a_row_name_the_car_only_if_that_draws_less_than_its_offer(more_a, count):
    look = HEALTHY._replace(rows={1: Row(10_350, "charging, 10 of 11 kW: the car takes no more")})
    assert len([*differences(site("own", Stay(1, 0, more_a=more_a)), look, HEALTHY)]) == count


TWINS = (770145, 770188, 770063, 770005, 770027, 770002)
TWINS += (860047, 860076, 860077, 860079, 860080, 860085, 860088, 860128, 860185)


@pytest.mark.heavy
@pytest.mark.seeds(*slow_after(1, TWINS))
def test_site_equals_its_twin_ten_minutes_after_its_last_trouble(seed):
    _, found = played_with_twin(plan_of("sites", seed), play)
    assert outcome(found) in {"right", "accepted"}, found


@pytest.mark.heavy
def test_ground_fault_stays_if_a_station_without_triggers_never_reports_its_end():
    """It ends while the site is off, and no answer to a reservation may end such a fault."""
    _, found = played_with_twin(plan_of("sites", 853078), play)

    alert, row, page = found
    assert "ground fault" in alert.detail
    assert "(last reported 18:00)" in row.detail
    assert page.detail.startswith("This outlet is out of order")


@pytest.mark.heavy
def test_row_shows_no_unapplied_limit_after_a_wallbox_has_answered_again():
    outage = Trouble("link down", 1, 70, 14)
    record = played_rightly(site("own", Stay(1, 0), troubles=[outage], for_s=40))
    assert record.shown[120][1] == CHARGING


@pytest.mark.heavy
def test_modbus_wallbox_that_ignores_its_limit_shows_its_power_and_a_warning():
    stays, deaf = (Stay(1, 0, leaves_s=190), Stay(2, 90)), Trouble("limits ignored", 1, 80, 170)
    with looking(240) as looks:
        record = played_rightly(site("bender", *stays, troubles=[deaf], site_a=24, for_s=120))

    assert record.shown[180][1].power_w == FULL_W
    assert record.shown[180][2].power_w == 8 * 690
    assert looks[0].rows[1] == Row(0, "free, ")
    assert [kind for _, kind, _ in looks[0].alerts] == ["limit-ignored"]


@pytest.mark.heavy
def test_car_charges_within_ten_minutes_after_its_wallbox_was_stuck_at_0_a():
    """It begins to count as idle just after a quarter hour, at which probes begin."""
    stays, stuck = (Stay(1, 0), Stay(2, 630)), Trouble("limits ignored", 2, 600, 420)
    record = play(site("own", *stays, troubles=[stuck], site_a=20, for_s=600))
    assert "took no power" in record.shown[1_080][2].text
    assert record.traces[2].power_w(stuck.ends_s + 599)


@pytest.mark.heavy
def test_car_with_a_timer_raises_no_alert_when_a_station_without_limits_starts_it_again():
    timer = Stay(1, 0, plugs_first=True, late_s=5_000, waits_as="SuspendedEV")
    stays = timer, Stay(2, 30, leaves_s=400)
    record = play(site("ocpp201", *stays, site_a=17, for_s=570, habits=("microocpp",)))
    assert not any(rows[1].alert for rows in record.shown.values())
    assert "takes no more power" in record.shown[600][1].text
