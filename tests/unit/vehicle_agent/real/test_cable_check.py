"""When a meter and a car's reports agree, and when they do not."""

import pytest

from tangleway.buying import NOT_OUR_CAR, PurchaseProgress
from tangleway.negotiation import Cause
from tests.support.town.home_car import CarData
from vehicle_agent.drivers import CarValue
from vehicle_agent.real.cable_check import CHARGES_ELSEWHERE, NOT_ARRIVED, CableCheck


class Cable:
    """An outlet of 3.6 kW, so that a second is a Wh. It is its own clock."""

    waits_until_us = 0

    def __init__(self, *, looks_s=30, step_wh=1, **battery):
        self._now_s, self._energy_wh, self._step_wh = 10**9, 0, step_wh
        self.car = CarData(self, plugged=1, charging=0, charge=50)
        self.car.look_interval_s = looks_s
        self.check = CableCheck(self.car, self, **battery)
        self.check.begin(energy_wh=0, power_w=3_600)

    def now_us(self):
        return self._now_s * 10**6

    def restart(self):
        flow, self.check = self.check.unreported, CableCheck(self.car, self)
        self.check.begin(energy_wh=self._energy_wh, power_w=3_600)
        self.check.resume(flow, flowed_us=self.now_us())

    def go_on(self, seconds, cause=None, **reported):
        """Let energy flow, or not for a cause; return the first contradiction, if there is one."""
        self.car.say(**reported)
        for _ in range(seconds // 5):
            self._now_s += 5
            self._energy_wh += 0 if cause else 5
            rest = dict.fromkeys(("has_begun", "time_s", "cost", "power_w", "left_s"), 0)
            rest["waits_until_us"] = self.waits_until_us
            shown_wh = self._energy_wh - self._energy_wh % self._step_wh
            self.check.record(PurchaseProgress(energy_wh=shown_wh, obstacle_cause=cause, **rest))
            if self.check.contradiction:
                break
        return self.check.contradiction

    def pass_time(self, seconds, *, shown_wh, **reported):
        """Let a slow meter show some energy, while the site says that power flows."""
        self._now_s += seconds
        self.car.say(**reported)
        rest = dict.fromkeys(("has_begun", "time_s", "cost", "left_s"), 0)
        power_w = 3_600 if shown_wh else 0
        self.check.record(PurchaseProgress(energy_wh=shown_wh, power_w=power_w, **rest))


@pytest.mark.parametrize(("is_confirmed", "contradiction"), [(False, NOT_OUR_CAR), (True, "")])
def test_fresh_denial_ends_only_an_unconfirmed_charge_without_a_second_meter_value(
    is_confirmed, contradiction
):
    cable = Cable(looks_s=60, is_confirmed=is_confirmed)
    cable.pass_time(80, shown_wh=60)
    cable.pass_time(10, shown_wh=60, charging=0)
    assert cable.check.contradiction == ""
    cable.pass_time(60, shown_wh=60, charging=0)
    assert cable.check.contradiction == contradiction


@pytest.mark.parametrize(("charging", "is_idle"), [(0, True), (1, False)])
def test_cable_with_a_silent_meter_is_not_idle_while_the_car_reports_a_charge(charging, is_idle):
    cable = Cable()
    cable.pass_time(300, shown_wh=0, charging=charging)
    assert cable.check.is_idle is is_idle


@pytest.mark.parametrize(
    ("looks_s", "step_wh", "after_s"),
    [(30, 1, 105), (1_800, 1, 1_875), (30, 60, 150), (30, 1_000, 2_030)],
)
def test_metered_energy_is_blamed_on_another_car_if_ours_reports_no_charging_in_time(
    looks_s, step_wh, after_s
):
    cable = Cable(looks_s=looks_s, step_wh=step_wh)
    assert (cable.go_on(after_s - 5), cable.go_on(5)) == ("", NOT_OUR_CAR)


@pytest.mark.parametrize(
    ("flow_s", "percent", "is_trusted", "contradiction"),
    [
        (600, 50, False, NOT_ARRIVED),
        (595, 50, False, ""),
        (600, 52, False, ""),
        (600, 47, False, ""),
        (600, 50, True, ""),
    ],
    ids=["unchanged", "too little to show", "risen", "was out of date", "configured outlet"],
)
def test_flow_between_two_polls_is_blamed_on_another_car_if_the_state_of_charge_is_unchanged(
    flow_s, percent, is_trusted, contradiction
):
    cable = Cable(looks_s=1_800, capacity_wh=20_000)
    cable.check.is_trusted = is_trusted
    assert (cable.go_on(flow_s), cable.go_on(600, Cause.CAR_RESTS)) == ("", "")
    assert cable.go_on(5, Cause.CAR_RESTS, charge=percent) == contradiction


def test_source_that_sends_only_changes_gets_two_polls_to_show_a_short_charge():
    cable = Cable(looks_s=1_800, capacity_wh=20_000)
    cable.go_on(600)
    assert cable.go_on(75 + 2 * 1_800, Cause.CAR_RESTS) == ""
    assert cable.go_on(5, Cause.CAR_RESTS) == NOT_ARRIVED


@pytest.mark.parametrize("report", [{"charge": 53}, {"plugged": 0}])
def test_state_of_charge_that_returns_to_its_old_value_is_not_blamed_on_the_cable(report):
    cable = Cable(looks_s=1_800, capacity_wh=20_000)
    cable.go_on(600)
    cable.go_on(600, Cause.CAR_RESTS)
    cable.car.say(**report)
    cable.check.record_battery()
    cable.car.say(plugged=1, charge=50)
    assert cable.go_on(9_000, Cause.CAR_RESTS) == ""


@pytest.mark.parametrize("report", [{"charging": 1}, {"charge": 51}])
@pytest.mark.parametrize("cause", [None, Cause.CAR_RESTS])
def test_cable_is_confirmed_as_ours_only_if_energy_flows_while_the_car_reports_charging(
    report, cause
):
    cable = Cable()
    cable.go_on(10, cause, **report)
    assert cable.check.is_confirmed is (cause is None)


@pytest.mark.parametrize(("pause", "is_swap"), [(Cause.CAR_RESTS, False), (Cause.LOW_POWER, True)])
def test_own_cable_may_deliver_5_kwh_unreported_by_the_car_as_preheating_after_a_pause(
    pause, is_swap
):
    cable = Cable()
    cable.go_on(60, charging=1)
    cable.go_on(600, pause, charging=0)
    assert (cable.go_on(5_000), cable.check.may_be_swapped) == ("", is_swap)
    assert cable.go_on(5) == NOT_OUR_CAR


@pytest.mark.parametrize("last_charging", [0, 1])
def test_cable_confirmed_as_ours_stays_accepted_while_the_cars_data_is_unavailable(last_charging):
    cable = Cable()
    cable.go_on(60, charging=1)
    cable.go_on(5, charging=last_charging)
    cable.car.report_unknown(*CarValue)
    assert (cable.go_on(9_000), cable.check.may_be_swapped) == ("", False)
    assert (cable.go_on(5_000, plugged=1, charging=0), cable.go_on(5)) == ("", NOT_OUR_CAR)


def test_gap_in_car_data_neither_confirms_a_cable_as_ours_nor_extends_the_time_to_do_so():
    cable = Cable()
    cable.car.say(charging=1)
    cable.car.report_unknown(*CarValue)
    assert (cable.go_on(100), cable.go_on(5)) == ("", NOT_OUR_CAR)


def test_cable_swap_is_still_suspected_if_infrequent_meter_values_look_like_a_pause():
    cable = Cable(step_wh=300)
    cable.go_on(300, charging=1)
    cable.go_on(700, charging=0)
    assert cable.check.may_be_swapped


def test_energy_flowing_after_our_car_reports_unplugged_is_blamed_on_another_car():
    cable = Cable()
    cable.go_on(60, charging=1)
    assert cable.go_on(105, plugged=0, charging=0) == NOT_OUR_CAR


@pytest.mark.parametrize(
    ("cause", "seconds", "percent", "verdict"),
    [
        (Cause.CAR_RESTS, 90, 51, CHARGES_ELSEWHERE),
        (Cause.CAR_RESTS, 60, 51, ""),
        (Cause.CAR_RESTS, 90, 50, ""),
        (Cause.DEVICE_SILENT, 90, 51, ""),
    ],
)
def test_rising_battery_level_at_an_idle_outlet_means_the_car_charges_elsewhere(
    cause, seconds, percent, verdict
):
    cable = Cable()
    cable.go_on(600, cause)
    cable.go_on(seconds, cause, charging=1)
    assert cable.go_on(5, cause, charge=percent) == verdict


def test_cable_counts_as_idle_only_after_drawing_no_offered_power_for_five_minutes():
    cable, seen = Cable(), []
    for seconds, cause in ((900, Cause.LOW_POWER), (295, Cause.CAR_RESTS), (10, Cause.CAR_RESTS)):
        cable.go_on(seconds, cause)
        seen.append(cable.check.is_idle)
    assert seen == [False, False, True]


@pytest.mark.parametrize(
    ("percents", "is_confirmed"),
    [([50.4], False), ([50.25, 50.5], True), ([40], False), ([40, 41], True)],
)
def test_half_a_percent_rise_in_state_of_charge_confirms_that_the_cable_is_in_our_car(
    percents, is_confirmed
):
    cable = Cable()
    for percent in percents:
        cable.go_on(5, charge=percent)
    assert cable.check.is_confirmed is is_confirmed


@pytest.mark.parametrize(
    ("rest_s", "report", "is_confirmed"),
    [(70, {"charging": 1}, True), (75, {"charging": 1}, False), (75, {"charge": 51}, True)],
)
def test_long_after_energy_flowed_only_a_risen_state_of_charge_confirms_the_cable_as_ours(
    rest_s, report, is_confirmed
):
    cable = Cable()
    cable.go_on(10)
    cable.go_on(rest_s, Cause.CAR_RESTS)
    cable.go_on(5, Cause.CAR_RESTS, **report)
    assert cable.check.is_confirmed is is_confirmed


@pytest.mark.parametrize(("rest_s", "after_s"), [(295, 5), (300, 90)])
def test_car_gets_new_time_to_report_charging_if_energy_flows_again_after_five_minutes(
    rest_s, after_s
):
    cable = Cable(looks_s=200)
    cable.go_on(80)
    assert cable.go_on(rest_s, Cause.CAR_RESTS) == ""
    cable.car.look_interval_s = 30
    assert (cable.go_on(after_s - 5), cable.go_on(5)) == ("", NOT_OUR_CAR)


@pytest.mark.parametrize(
    ("looks_s", "charging", "cause", "is_idle"),
    [
        (220, 0, Cause.CAR_RESTS, True),
        (225, 0, Cause.CAR_RESTS, False),
        (30, 1, Cause.CAR_RESTS, False),
        (30, 0, Cause.DEVICE_SILENT, False),
    ],
)
def test_cable_counts_as_idle_only_once_the_car_had_time_to_report_the_last_energy_flow(
    looks_s, charging, cause, is_idle
):
    cable = Cable(looks_s=looks_s)
    cable.go_on(10, charging=charging)
    cable.go_on(295, cause)
    assert not cable.check.is_idle
    cable.go_on(5, cause)
    assert cable.check.is_idle is is_idle


@pytest.mark.parametrize(("seconds", "verdict"), [(75, ""), (80, CHARGES_ELSEWHERE)])
@pytest.mark.parametrize("waits_for_price", [True, False])
def test_rising_battery_level_while_power_is_withheld_means_the_car_charges_elsewhere(
    seconds, verdict, waits_for_price
):
    cable, cause = Cable(), Cause.IN_USE if waits_for_price else Cause.LOW_POWER
    cable.waits_until_us = int(waits_for_price)
    cable.go_on(seconds, cause, charging=1)
    assert cable.go_on(5, cause, charge=51) == verdict


def test_cable_swap_is_suspected_despite_an_earlier_pause_if_the_car_has_charged_since():
    cable = Cable()
    cable.go_on(300, Cause.CAR_RESTS)
    cable.go_on(10, charging=1)
    cable.go_on(100, charging=0)
    assert not cable.check.may_be_swapped
    cable.go_on(5)
    assert cable.check.may_be_swapped


@pytest.mark.parametrize("restart_s", [40, 100, 1_500])
def test_restart_does_not_extend_the_time_for_confirming_that_the_cable_is_in_our_car(restart_s):
    cable = Cable(looks_s=1_800)
    cable.go_on(restart_s)
    cable.restart()
    assert (cable.go_on(1_870 - restart_s), cable.go_on(5)) == ("", NOT_OUR_CAR)


def test_restarted_agent_waits_75_s_for_car_data_before_blaming_the_flow_on_another_car():
    cable = Cable()
    cable.go_on(100)
    cable.car = CarData(cable)
    cable.restart()
    assert (cable.go_on(70), cable.go_on(5)) == ("", NOT_OUR_CAR)


@pytest.mark.parametrize(("pause_s", "is_swap"), [(0, True), (60, False)])
def test_cable_swap_is_suspected_if_our_car_stops_charging_while_the_meter_keeps_running(
    pause_s, is_swap
):
    cable = Cable(looks_s=1_800)
    cable.go_on(300, charging=1)
    cable.go_on(pause_s, Cause.CAR_RESTS)
    cable.go_on(80, charging=0)
    assert cable.check.may_be_swapped is is_swap


@pytest.mark.parametrize(("percent", "is_left"), [(50, True), (53, False)])
def test_flow_between_two_looks_is_disowned_unless_the_next_report_shows_it(percent, is_left):
    """That report comes before the site's next figures."""
    cable = Cable(looks_s=900)
    cable.go_on(300)
    cable.go_on(500, Cause.CAR_RESTS)
    assert not cable.check.rests_after_unreported_flow
    cable.car.say(charge=percent)
    assert cable.check.rests_after_unreported_flow == is_left
