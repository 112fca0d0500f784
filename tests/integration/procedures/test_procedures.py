"""No procedure of an owner harms a customer that it does not name."""

import pytest

from tests.integration.procedures.procedures import PROCEDURES, RESTART
from tests.support.manual_pages import ROOT
from tests.support.owners.busy_site import busy_site
from tests.support.owners.judge import harms, harms_so_far

QUICK_ROUNDS = (
    """currency typo release_station return_card backup add_member treasury_key doctor_gate
    price toll_price parking_price vat kiosk_look name_car_park doctor_charger rename_site""",
)
SLOW_ROUNDS = (
    "swap_outlets remove_car_park",
    "restart seller_keys refund rename_member lost_card move_folder station_password",
    "idle_fee night_rate lower_supply time_zone parking_tariff_shape fewer_bays remove_toll_gate",
    "restart_with_flat_fee add_station add_meter station_tls close_outlet close_car_park",
    "reset_station remove_member add_car_park rename_station",
    "doctor_gate_beside_paid_driver kiosk_address",
    "kiosk_https",
    "add_and_check_station",
    "rename_outlets remove_car_park_after_crash",
    "remove_outlets",
    "remove_all_outlets",
    "replace_station",
    "move_ledger",
    "restore",
    "erase_member",
    "close_for_good",
    "stripe_key",
    "upgrade",
    "roll_back",
    "join_network",
)
"""The procedures of a round share a site, which takes most of the time. An edit must not be
followed by a procedure that leaves the site running."""


def cases(rounds, *marks):
    return [pytest.param(each.split(), id=each.split()[0], marks=marks) for each in rounds]


@pytest.mark.parametrize("names", [*cases(QUICK_ROUNDS), *cases(SLOW_ROUNDS, pytest.mark.slow)])
async def test_procedures_harm_no_other_customer(tmp_path, names):
    prepare = next(filter(None, (PROCEDURES[each].prepare for each in names)), None)
    async with busy_site(tmp_path, prepare) as site:
        is_edited = False
        for name, following in zip(names, [*names[1:], None], strict=True):
            process = site.process
            wants_restart = await PROCEDURES[name].carry_out(site) == RESTART
            is_edited = wants_restart or (is_edited and site.process is process)
            if following and not wants_restart:
                assert await harms_so_far(site) == [], name
        if is_edited:
            await site.apply_edits()
        assert await harms(site) == []


def test_each_procedure_is_in_one_round_and_names_an_existing_page():
    played = " ".join((*QUICK_ROUNDS, *SLOW_ROUNDS)).split()
    assert sorted(played) == sorted(PROCEDURES)
    assert all((ROOT / "docs" / each.page).exists() for each in PROCEDURES.values())
