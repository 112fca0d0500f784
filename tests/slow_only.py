"""Refuses to collect a test function of which `.ci/run` plays no case. A plugin of pytest."""

import pytest

EXCEPTIONS = {
    "They assert what only a long run shows": (
        "test_ten_days_of_parking_are_bought_as_two_bookings_at_the_normal_hourly_price",
        "test_car_at_a_fast_charger_gets_power_again_after_idling_beyond_the_agreed_time",
        "test_year_of_sales_takes_under_10_kb_each_and_startup_reads_few_rows",
        "test_standby_takes_over_from_a_killed_node_within_five_seconds",
        "test_payments_become_final_during_a_flood",
        "test_work_and_memory_stay_flat_up_to_three_million_transactions",
        "test_reading_the_sales_history_takes_time_linear_in_the_number_of_sales_returned",
        "test_node_memory_stops_growing_after_five_minutes_of_a_flood",
        "test_fast_validators_match_the_reference_rules_over_many_more_examples",
        "test_power_history_of_the_last_day_survives_restarts_and_matches_the_meters",
        "test_medium_toll_gives_shorter_journeys_than_no_toll_or_the_highest",
        "test_more_than_65536_records_produce_a_level_2_tile",
        "test_one_kiosk_runs_25_charges_at_a_site_despite_the_limit_per_buyer",
        "test_search_rediscovers_the_attack_when_its_fix_is_removed",
        "test_gzip_bomb_with_a_gigabyte_of_rows_is_refused_within_3_gb_of_memory",
    ),
    "They saturate the processor, and would disturb tests in real time": (
        "test_growth_benchmark_reports_rate_memory_and_disk_use",
        "test_benchmark_reports_latency_offered_load_and_memory_for_each_flood_kind",
        "test_benchmark_compares_each_system_with_our_node_and_skips_missing_ones",
        "test_purchases_go_on_during_a_flood_of_a_thousand_connections",
        "test_latency_benchmark_reports_durable_and_final_percentiles",
        "test_study_benchmark_gives_every_figure_of_the_page",
        "test_district_and_commands_benchmarks_give_every_figure_of_the_page",
        "test_restart_benchmark_reports_recovery_time_with_an_empty_node_as_baseline",
        "test_export_benchmark_finds_all_copied_sales",
        "test_verify_benchmark_reports_the_audit_rate",
        "test_each_installed_comparison_system_processes_payments",
    ),
    "They compile the engines once more": (
        "test_simd_verifier_tests_pass_with_bounds_checks_enabled",
        "test_bounds_check_raises_on_an_out_of_range_index",
        "test_verifier_matches_libsodium_on_other_cpu_instruction_sets",
    ),
    "They play a scenario in real time that every check simulates": (
        "test_scenario_with_air_and_parking_sensors_sells_their_data_and_keeps_its_invariants",
        "test_commute_scenario_sells_charging_parking_and_tolls_in_ten_processes",
        "test_finality_continues_when_one_of_four_validators_is_killed_and_one_lies",
        "test_power_cut_scenario_keeps_its_invariants_with_real_processes",
        "test_adversary_scenario_keeps_its_invariants_with_real_processes",
    ),
    "They wait for restarts or timeouts of a whole network of real processes": (
        "test_joined_site_with_its_own_key_file_creates_no_second_key_or_journal",
        "test_network_converted_to_three_machines_serves_old_cards_after_a_node_freezes",
        "test_a_leader_whose_promotion_fails_is_replaced",
        "test_outdated_primary_waking_after_its_successor_died_erases_no_payment",
        "test_finality_stops_and_the_run_fails_if_one_of_two_required_validators_dies",
        "test_scenario_that_loses_the_node_operator_continues_with_a_successor_node",
        "test_command_in_the_alert_recovers_a_restored_node_from_its_validator",
        "test_accounts_reconcile_after_a_year_with_upgrade_restores_and_stolen_keys",
        "test_cars_and_sellers_keep_working_after_two_node_takeovers",
        "test_site_sells_on_its_own_and_the_towns_ledger_after_its_clock_is_corrected",
        "test_site_sells_on_own_and_town_ledger_after_key_rotation_restore_and_node_takeover",
        "test_joined_site_starts_and_sells_while_the_towns_node_or_broker_is_down",
        "test_after_a_broker_password_change_sellers_reconnect_but_card_files_need_renewal",
        "test_random_restores_of_three_machines_lose_nothing",
        "test_random_failures_of_three_machines_lose_no_payment",
        "test_scenario_with_kiosk_visitors_completes_although_node_site_and_buyers_are_killed",
        "test_treasury_statement_agrees_with_seller_exports_and_the_token_supply",
        "test_two_nodes_scenario_survives_killing_the_active_node_and_the_database_primary",
        "test_settings_changed_on_one_machine_survive_the_loss_of_that_machine",
        "test_printed_restore_steps_bring_a_network_back_on_new_addresses",
        "test_charge_parked_car_toll_gate_and_validator_recover_from_a_forgetful_tunnel",
    ),
    "They repeat with another author's station what every check does with ours": (
        "test_station_is_stopped_when_the_buyers_credit_runs_out",
        "test_station_pauses_while_its_connection_is_cut_and_energy_is_paid_once",
        "test_start_resent_after_a_lost_acknowledgement_is_one_sale",
    ),
    "They repeat on an image of an ext4 disk what every check does on a tmpfs": (
        "test_charge_ends_and_parked_car_leaves_after_root_has_filled_an_ext4_disk",
    ),
    "They replay the drive example in real time, between two versions": (
        "test_real_car_pays_gate_car_park_site_and_gantry_if_one_side_is_of_the_last_release",
    ),
    "They play the demo once more": (
        "test_demo_sells_charging_parking_and_tolls_without_the_add_on_packages",
    ),
    "They restart a real site several times, for something that owners rarely do": (
        "test_missing_receipt_database_stops_the_start_and_its_rebuild_overwrites_no_backup",
        "test_deliberately_reset_site_starts_a_new_receipt_series",
        "test_site_keeps_its_sales_and_prepaid_cards_after_joining_a_network",
        "test_site_keeps_its_journal_when_it_stops_using_the_with_ledger_option",
    ),
    "They upgrade a real site or correct its clock, which is rare and takes long": (
        "test_car_park_shows_and_bills_the_right_time_after_the_clock_is_corrected",
        "test_only_the_older_of_two_sales_at_one_wallbox_goes_on_after_an_upgrade",
        "test_site_of_an_earlier_release_works_before_and_after_migrating_to_site_run",
        "test_payments_of_0_10_0_are_captured_and_refunded_to_the_cent_after_an_upgrade",
        "test_upgraded_site_keeps_old_receipt_numbers_and_continues_in_one_series",
    ),
    "They simulate many hours, and every check plays a shorter case of the same kind": (
        "test_overnight_charge_with_many_failures_costs_the_same_as_an_undisturbed_one",
        "test_paid_data_channels_keep_their_invariants_under_random_faults",
        "test_overnight_parking_may_cost_more_than_the_limit_for_a_charge",
        "test_pays_two_hours_by_bank_card",
        "test_fifty_car_scenario_with_mixed_faults_keeps_all_invariants",
    ),
    "They need a cluster of Dask": (
        "test_sweep_gives_same_rows_on_one_or_two_processes_and_on_dask_with_a_lost_worker",
    ),
    "They imitate a Mac or Windows with real processes": (
        "test_buyer_and_owner_commands_work_without_unix_apis",
        "test_site_in_a_long_folder_sells_a_charge_and_answers_staff",
    ),
    "They play a long procedure with real processes, and every check plays shorter ones": (
        "test_workbook_equals_an_independent_calculation_and_the_statement_and_names_errors",
        "test_corrected_settings_and_staff_commands_undo_only_what_each_alert_names",
        "test_example_installed_from_the_wheel_produces_four_valid_receipts",
        "test_todays_command_buys_at_a_site_whose_ledger_is_also_of_the_last_release",
        "test_commands_on_the_page_on_services_work_also_after_root_has_run_them",
    ),
    "They need a Python for ARM under QEMU": (
        "test_engines_give_the_verdicts_of_libsodium_and_the_rules_on_arm",
        "test_simulation_on_arm_gives_the_same_digests_as_here",
        "test_site_on_arm_sells_a_charge",
    ),
    "They need a Python for Windows under Wine": (
        "test_live_agents_recommend_wsl_when_run_in_a_windows_virtual_environment",
        "test_simulations_replays_and_sweeps_give_the_same_rows_as_on_linux",
        "test_simulate_command_gives_the_same_digest_as_on_linux",
        "test_price_sweep_example_writes_the_same_csv_as_on_linux",
        "test_workers_end_with_their_caller",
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
