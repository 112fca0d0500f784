"""The released names of the suites' tests.

A subclass may call, override or disable a test by either name, and pytest runs it once: under the
name of the override, or else under the new one. The option `-k` matches both.
"""

from typing import Any, TypeVar, cast

RENAMED_TESTS = {
    "ChargerDriverSuite": {
        "it_begins_safe": "no_power_flows_after_open",
        "power_is_the_least_of_all": "power_is_the_lowest_of_demand_limit_and_rating",
        "a_limit_dies_by_itself": "a_limit_expires_without_a_command",
        "a_limit_lasts_story_seconds": "a_limit_expires_in_simulated_time",
        "a_limit_of_nothing_stops": "a_limit_of_zero_stops_charging",
        "wrong_limits_are_refused": "invalid_limits_are_refused",
        "disabling_stops": "disabling_stops_charging",
        "pulling_the_cable_stops": "unplugging_stops_charging",
        "the_register_never_falls": "the_energy_register_never_decreases",
        "a_fault_stops_and_is_told": "a_fault_stops_charging_and_is_reported",
        "closing_stops": "closing_the_driver_stops_charging",
        "a_session_is_finished": "finishing_a_session_stops_charging",
        "a_lost_link_ends_delivery": "a_limit_expires_while_the_device_is_offline",
        "a_lost_link_is_taken_up_again": "the_driver_reconnects_after_a_lost_connection",
        "a_limit_that_was_reached_is_no_end": "charging_resumes_after_a_limit_expired_offline",
        "a_late_limit_lets_go_on": "charging_resumes_after_a_limit_was_renewed_late",
        "a_reboot_is_made_good": "the_limit_is_restored_after_a_reboot",
        "a_reboot_lengthens_no_limit": "a_reboot_does_not_extend_a_limit",
        "a_reboot_switches_nothing_on": "a_reboot_does_not_start_charging",
        "the_next_car_begins_anew": "the_next_car_needs_a_new_session",
        "energy_is_that_of_all_phases": "the_meter_counts_all_phases",
        "old_news_change_nothing": "repeated_and_late_messages_are_ignored",
    },
    "GateDriverSuite": {
        "it_begins_shut": "the_barrier_is_closed_at_first",
        "it_sees_vehicles": "the_sensor_reports_vehicles",
        "the_pulse_ends_by_itself": "the_barrier_closes_without_a_command",
        "a_restart_ends_no_pulse": "the_barrier_closes_on_time_after_an_agent_restart",
        "a_pulse_prolongs_a_pulse": "a_second_pulse_extends_the_opening_time",
        "it_never_closes_on_a_vehicle": "the_barrier_never_closes_on_a_vehicle",
        "wrong_pulses_are_refused": "invalid_opening_times_are_refused",
        "a_fault_is_told": "a_fault_is_reported",
        "it_closes_after_the_agent_has_gone": "the_barrier_closes_while_the_agent_is_offline",
    },
}
"""The old and the new name of each suite's renamed tests, without `test_`."""

_SuiteT = TypeVar("_SuiteT", bound=type)


class _OtherName:
    """A second name of a test. It is not callable itself, so pytest does not collect it."""

    def __init__(self, test: object) -> None:
        self._test: Any = test

    def __get__(self, instance: object, cls: type | None = None) -> object:
        test = self._test
        return test.__get__(instance, cls) if hasattr(test, "__get__") else test


def with_old_test_names(suite: _SuiteT) -> _SuiteT:
    """Give a suite's tests their old names, too."""
    pairs = [(f"test_{old}", f"test_{new}") for old, new in RENAMED_TESTS[suite.__name__].items()]
    for old, new in pairs:
        setattr(suite, old, _OtherName(vars(suite)[new]))
        setattr(vars(suite)[new], old, True)  # `-k` also matches a function's attributes.
    _watch_subclasses(suite, pairs)
    return suite


def _watch_subclasses(suite: type[Any], pairs: list[tuple[str, str]]) -> None:
    """Let an override in a future subclass hide the test's other name from pytest."""

    def init_subclass(cls: type, /, **options: object) -> None:
        super(suite, cls).__init_subclass__(**options)
        for old, new in pairs:
            nearest = next(each for each in map(vars, cls.__mro__) if old in each or new in each)
            if new not in nearest:
                setattr(cls, new, _OtherName(nearest[old]))
            elif old not in nearest:
                setattr(cls, old, _OtherName(nearest[new]))

    suite.__init_subclass__ = cast("Any", classmethod(init_subclass))
