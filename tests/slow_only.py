"""Refuses to collect a test function of which `.ci/run` plays no case. A plugin of pytest."""

import pytest

EXCEPTIONS = {
    "They assert what only a long run shows": (
        "test_ten_days_of_parking_take_two_agreements_at_the_normal_price",
        "test_car_at_a_fast_charger_gets_power_again_after_idling_beyond_the_agreed_time",
        "test_a_year_of_sales_is_small_and_a_start_fetches_few_rows",
        "test_killed_nodes_are_replaced_quickly",
        "test_payments_become_final_during_a_flood",
        "test_rate_and_memory_stay_flat",
        "test_reading_the_sales_history_takes_time_linear_in_the_number_of_sales_returned",
        "test_the_nodes_memory_is_level_from_the_fifth_minute_of_a_flood",
        "test_fast_validators_match_the_reference_rules_over_many_more_examples",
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
        "test_air_and_bays",
        "test_commute",
        "test_four_operators",
        "test_power_cut_live",
        "test_villains_live",
    ),
    "They wait for restarts or timeouts of a whole network of real processes": (
        "test_a_charger_with_its_own_key_file_keeps_its_files",
        "test_a_converted_town_serves_old_cards_after_a_node_has_frozen",
        "test_a_leader_whose_promotion_fails_is_replaced",
        "test_a_lost_primary_rejoins_and_replaces_the_next_one",
        "test_a_paused_primary_that_wakes_after_its_successors_loss_erases_nothing",
        "test_a_quorum_that_stands_no_death",
        "test_a_released_kiosk_moves_with_its_credit_and_its_refunds",
        "test_a_town_goes_on_without_the_nodes_operator",
        "test_a_single_machine_continues_from_its_validator_by_the_alerts_command",
        "test_a_year_ends_with_equal_books",
        "test_all_devices_follow_two_takeovers",
        "test_both_ledgers_survive_a_corrected_clock",
        "test_both_ledgers_survive_a_new_key_a_restore_and_a_takeover",
        "test_it_starts_and_sells_without_one_half_of_the_town",
        "test_members_take_a_new_password_and_others_lose_the_broker",
        "test_random_restores_of_three_machines_lose_nothing",
        "test_random_troubles_of_three_machines_lose_nothing",
        "test_real_people",
        "test_the_statement_agrees_with_the_sellers_and_the_supply",
        "test_two_nodes",
        "test_what_one_machine_is_told_survives_its_loss",
    ),
    "They repeat with another author's station what every check does with ours": (
        "test_the_credit_runs_out",
        "test_the_link_is_cut",
        "test_the_start_is_not_acknowledged",
    ),
    "They play the demo once more": ("test_the_demo_sells_each_service",),
    "They restart a real site several times, for something that owners rarely do": (
        "test_a_lost_book_stops_the_start_and_a_rebuilt_one_replaces_no_backup",
        "test_a_site_begins_anew_on_purpose_with_a_new_series",
        "test_a_site_takes_its_sales_and_cards_to_a_networks_ledger",
        "test_a_site_that_leaves_with_ledger_keeps_its_journal",
    ),
    "They simulate many hours, and every check plays a shorter case of the same kind": (
        "test_a_night_with_everything",
        "test_channels_hold_in_trouble",
        "test_overnight_parking_may_cost_more_than_the_limit_for_a_charge",
        "test_driver_pays_two_hours_of_parking_by_bank_card",
        "test_the_mixed_city_keeps_its_books",
    ),
    "They need a Python for Windows under Wine": (
        "test_live_agents_recommend_wsl_when_run_in_a_windows_virtual_environment",
        "test_simulations_replays_and_sweeps_give_the_same_rows_as_on_linux",
        "test_simulate_command_gives_the_same_digest_as_on_linux",
        "test_price_sweep_example_writes_the_same_csv_as_on_linux",
        "test_worker_processes_end_when_their_caller_is_interrupted_or_crashes",
    ),
}
"""The functions that only `make long` runs, by reason."""

LISTED = {name for names in EXCEPTIONS.values() for name in names}


@pytest.hookimpl(wrapper=True, trylast=True)  # It must see the cases of both tiers.
def pytest_pycollect_makeitem(collector, name):
    cases = yield
    if cases and isinstance(cases, list):
        is_slow = all(case.get_closest_marker("slow") for case in cases)
        if is_slow and name not in LISTED:
            raise collector.CollectError(
                f"{name} has only slow cases: add a cheap one, or list it in tests/slow_only.py"
            )
    return cases
