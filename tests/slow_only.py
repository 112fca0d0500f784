"""Refuses to collect a test function of which `.ci/run` plays no case. A plugin of pytest."""

import pytest

EXCEPTIONS = {
    "They assert what only a long run shows": (
        "test_a_car_parks_for_ten_days",
        "test_a_year_of_sales_is_small_and_starts_quickly",
        "test_killed_nodes_are_replaced_quickly",
        "test_payments_become_final_during_a_flood",
        "test_rate_and_memory_stay_flat",
        "test_the_nodes_memory_is_level_from_the_fifth_minute_of_a_flood",
    ),
    "They saturate the processor, and would disturb tests in real time": (
        "test_a_ledger_grows",
        "test_every_flood_has_its_figures",
        "test_peers_stand_beside_our_node",
        "test_purchases_go_on_during_a_flood_of_a_thousand_connections",
        "test_transfers_become_durable_and_final",
    ),
    "They install the project or compile its engines once more": (
        "test_a_scenario_runs_without_a_compiler",
        "test_all_verdicts_with_every_index_checked",
        "test_an_index_outside_is_noticed",
        "test_no_layout_differs_from_libsodium",
    ),
    "They play a scenario in real time that every check simulates": (
        "test_four_operators",
        "test_power_cut_live",
        "test_villains_live",
    ),
    "They wait for restarts or timeouts of a whole network of real processes": (
        "test_a_charger_with_its_own_key_file_keeps_its_files",
        "test_a_lost_primary_rejoins_and_replaces_the_next_one",
        "test_a_quorum_that_stands_no_death",
        "test_a_released_kiosk_moves_with_its_credit_and_its_refunds",
        "test_a_year_ends_with_equal_books",
        "test_all_devices_follow_two_takeovers",
        "test_both_ledgers_survive_a_corrected_clock",
        "test_both_ledgers_survive_a_new_key_a_restore_and_a_takeover",
        "test_it_starts_and_sells_without_one_half_of_the_town",
        "test_random_troubles_of_three_machines_lose_nothing",
    ),
}
"""The functions that only `make long` runs, by reason."""

LISTED = {name for names in EXCEPTIONS.values() for name in names}

OWN_STEP = "tests/windows/"
"""`.ci/run` runs these slow tests in a step of their own."""


@pytest.hookimpl(wrapper=True, trylast=True)  # It must see the cases of both tiers.
def pytest_pycollect_makeitem(collector, name):
    cases = yield
    if cases and isinstance(cases, list) and not collector.nodeid.startswith(OWN_STEP):
        is_slow = all(case.get_closest_marker("slow") for case in cases)
        if is_slow and name not in LISTED:
            raise collector.CollectError(
                f"{name} has only slow cases: add a cheap one, or list it in tests/slow_only.py"
            )
    return cases
