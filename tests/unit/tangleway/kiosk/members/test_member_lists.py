"""Everything in a club's own list of members is used, or reported."""

import datetime as dt
import random

import pytest
import structlog

from ledger_core import TOKEN, Currency
from tangleway.kiosk.members.member_file import MemberFile, read_members

EURO = Currency("EUR")
TODAY = dt.date(2027, 3, 15)
USUAL = "name;badge;group;monthly limit"


def read(*rows):
    """Return the name and limit of each badge, and the problems."""
    found = read_members("\n".join(rows), EURO, TODAY)
    limits = {
        badge: (each.name, each.monthly_limit and each.monthly_limit / TOKEN)
        for badge, each in found.by_badge.items()
    }
    return limits, "\n".join(found.problems)


@pytest.mark.parametrize("others", ["", "group;limit;"])
@pytest.mark.parametrize(
    ("heading", "valid", "blocked"),
    [
        ("active", "true", "false"),
        ("Aktiv", "WAHR", "FALSCH"),
        ("is_active", "1", "0"),
        ("Active", "x", ""),
        ("Can charge", "yes", "no"),
        ("Enabled", "yes", "no"),
        ("blocked", "", "x"),
        ("Gesperrt", "nein", "ja"),
        ("Disabled", "0", "1"),
        ("Blocked since", "", "2026-05-01"),
        ("Blocked until", "2027-03-01", "2027-04-01"),
        ("status", "active", "blocked"),
        ("Status", "", "not active"),
        ("Status", "active, no debts", "blocked (not paid)"),
        ("Status", "aktiv (nicht im Vorstand)", "gesperrt - nicht bezahlt"),
        ("Status", "no longer blocked", "no longer active"),
        ("Payment status", "open", "blocked"),
        ("Zahlungsstatus", "nicht gesperrt", "gesperrt"),
        ("Access", "yes", "no"),
        ("Access", "granted", "denied"),
        ("Blacklist", "0", "1"),
        ("Kartensperre", "nein", "ja"),
        ("Block", "no", "yes"),
        ("Valid", "2027-03-15", "2027-03-14"),
        ("deleted_at", "", "2026-05-01 10:00:00"),
        ("Enddate", "2027-03-15", "2027-03-14"),
        ("Befristung", "", "31.12.2026"),
        ("Card status", "Accepted", "Expired"),
        ("Mitgliedsstatus", "aktiv", "gekündigt"),
        ("État", "actif", "bloqué"),
        ("Note", "has left a cable here", "lost"),
        ("Expiry date", "", "2020-12-31"),
        ("Expires", "never", "2027-03-14T23:00:00Z"),
        ("Valid until", "3/15/2027", "3/14/2027"),
        ("valid_to", "9999-12-31", "2027-01-01"),
        ("Karte gültig bis", "15.03.2027", "14.03.2027"),
        ("Ablaufdatum", "0000-00-00", "2027-01-01"),
        ("Ablaufdatum", "1900-01-01", "2027-01-01"),
        ("Austritt", "", "31.12.26"),
        ("End date", "46500", "44000"),
        ("Valid from", "2027-03-15", "2027-03-16"),
    ],
)
def test_blocked_or_expired_badge_does_not_charge(others, heading, valid, blocked):
    empty = ";" * others.count(";")
    rows = (f"Anna;04AABB01;{empty}{valid}", f"Tom;04AABB02;{empty}{blocked}")

    assert read(f"name;badge;{others}{heading}", *rows) == ({"4AABB01": ("Anna", None)}, "")


@pytest.mark.parametrize(
    ("heading", "cell", "charges", "problem"),
    [
        ("Status", "dormant", True, "'dormant' in 'Status' is not understood, so the badge works"),
        ("Blocked", "unpaid", False, "'unpaid' in 'Blocked' is not understood, so the badge is"),
        ("Expiry", "12/2020", False, "'12/2020' in 'Expiry' is no date"),
        ("Expiry", "02/04/2027", True, "'02/04/2027' in 'Expiry' can mean two days"),
        ("Daily limit", "5", True, "column 'Daily limit' has no effect"),
        ("Limit (h)", "5", True, "column 'Limit (h)' has no effect"),
        ("Payment status", "cancelled", True, "'Payment status' may be only about a payment"),
        ("Payment status", "overdue", True, ""),
        ("Paid until", "2026-12-31", True, "'2026-12-31' in 'Paid until' has passed, but may not"),
        ("Bezahlt bis", "31.12.2026", True, "'31.12.2026' in 'Bezahlt bis' has passed"),
        ("Lease end", "2026-12-31", True, "'2026-12-31' in 'Lease end' has passed"),
        ("Lease end", "2027-03-15", True, ""),
        ("Last payment", "2026-12-31", True, ""),
        ("State", "CA", True, ""),
        ("Member since", "2019-04-01", True, ""),
        ("Newsletter", "no", True, ""),
        ("Activated", "2019-04-01", True, ""),
        ("Freigabe am", "13.04.2019", True, ""),
        ("Last active", "2027-03-01", True, ""),
        ("Block", "A", True, ""),
        ("Former name", "Meier", True, ""),
        ("Current car", "Zoe", True, ""),
        ("Access", "garage", True, ""),
    ],
)
def test_doubtful_cell_is_reported(heading, cell, charges, problem):
    found, problems = read(f"{USUAL};{heading}", f"Tom;04AABB02;staff;80;{cell}")

    assert (bool(found), problem in problems, bool(problems)) == (charges, True, bool(problem))


@pytest.mark.parametrize(("heading", "blocked"), [("Active", "no"), ("Blocked", "yes")])
def test_stray_date_among_states_unblocks_nobody(heading, blocked):
    rows = ("Anna;04AABB01;2026-05-01", f"Tom;04AABB02;{blocked}")
    found, problems = read(f"name;badge;{heading}", *rows)

    assert "4AABB02" not in found
    assert f"'2026-05-01' in {heading!r} is not understood" in problems


def test_badge_expires_at_midnight_although_the_file_is_unchanged(tmp_path):
    (path := tmp_path / "members.csv").write_text("name,badge,until\nTom,04AABB02,2027-03-15")
    today = TODAY
    file = MemberFile(path, currency=EURO, log=structlog.get_logger(), today=lambda: today)
    assert file.content().with_badge("04AABB02")

    today += dt.timedelta(days=1)
    assert not file.content().with_badge("04AABB02")


def test_passed_lease_of_a_blocked_member_is_not_reported():
    assert read("name;badge;Lease end;status", "Tom;04AABB02;2026-12-31;blocked") == ({}, "")


def test_limit_in_rupiah_is_not_taken_for_rappen():
    found = read_members("name;badge;Limit (Rp)\nTom;04AABB02;500000", Currency("IDR"))
    assert (found.with_badge("04AABB02").monthly_limit, found.problems) == (500_000 * TOKEN, ())


def test_blocked_member_has_no_own_outlet():
    text = "name;badge;own outlet;status\nTom;04AABB02;1;blocked"
    assert not read_members(text, EURO).own_outlets


@pytest.mark.parametrize("spelling", ["Anna berg", "ANNA  BERG", "AnnaBerg", "Anna\u00a0Berg"])
def test_other_spelling_of_a_name_shares_the_limit(spelling):
    found = read(USUAL, "Anna Berg;04AABB01;staff;80", f"{spelling};04AABB02;;")

    assert found == (dict.fromkeys(("4AABB01", "4AABB02"), ("Anna Berg", 80)), "")


@pytest.mark.parametrize(
    ("first", "found"),
    [
        ("Anna;04AABB01;;80;lost", {"4AABB02": ("Anna", 80)}),
        ("Anna;1.2E+10;;80;active", {"4AABB02": ("Anna", 80)}),
        ("Anna;04AABB01;;eighty;active", {}),
    ],
)
def test_unusable_first_row_does_not_lift_the_limit(first, found):
    assert read(f"{USUAL};status", first, "Anna;04AABB02;;;active")[0] == found


@pytest.mark.parametrize(
    ("cell", "badges", "problem"),
    [
        ("0x04AABB01", ["4AABB01"], ""),
        ("04AABB01, 04AABB02", ["4AABB01", "4AABB02"], ""),
        ("04:AA:BB:01 / 04:AA:BB:02", ["4AABB01", "4AABB02"], ""),
        ("12E45678", ["12E45678"], ""),
        ("04AABB01 04AABB02", ["4AABB0104AABB02"], "the whole cell counts as one badge"),
        ("12345678901234500", ["12345678901234500"], "may have rounded the badge"),
        *(
            (cell, [], "the spreadsheet has turned the badge into a number")
            for cell in ("12345678.0", "12345678,00", "1.2E10", "12,345,678.00", "#NAME?", "3-Mar")
        ),
    ],
)
def test_odd_badge_is_understood_or_reported(cell, badges, problem):
    found, problems = read(USUAL, f"Anna;{cell};;80")

    assert (list(found), problem in problems, bool(problems)) == (badges, True, bool(problem))


@pytest.mark.parametrize(
    ("heading", "limit", "is_reported"),
    [
        ("limit (ct)", 80, False),
        ("Limit in Cent", 80, False),
        ("Limit (€/month)", 8000, False),
        ("Limit (USD)", 8000, True),
        ("Limit [km]", 8000, True),
        ("Limit (Wh)", None, True),
    ],
)
def test_unit_of_the_limit_is_used_or_reported(heading, limit, is_reported):
    found, problems = read(f"name;badge;{heading}", "Anna;04AABB01;8000")

    assert (found, heading in problems) == ({"4AABB01": ("Anna", limit)}, is_reported)


def test_row_that_looks_like_a_comment_is_reported_if_it_has_a_badge():
    found, problems = read("# our club", "name,badge", "#1 Anna,04AABB01", "Eva,04AABB03")

    assert list(found) == ["4AABB03"]
    assert problems.startswith("row 3 (#1 Anna): it looks like a comment")
    assert "\n" not in problems


def test_heading_may_begin_with_a_number_sign():
    found = read("#;Name;Badge;Limit;Active", "1;Anna;04AABB01;80;yes", "2;Tom;04AABB02;80;no")
    assert found == ({"4AABB01": ("Anna", 80)}, "")


def test_rows_without_separators_are_all_reported():
    assert read("Anna 04AABB01", "Tom 04AABB02")[1].count("the badge is missing") == 2


def test_cell_with_several_lines_is_one_cell():
    found = read("name;note;badge", 'Anna;"first\nsecond";04AABB01', "Tom;;04AABB02")
    assert (list(found[0]), found[1]) == (["4AABB01", "4AABB02"], "")


def test_damaged_rows_block_no_other_member():
    chance = random.Random(1)
    pieces = ['"', '"', ";", ";", "Eva", "\0", "#", " ", "1.5", "x" * 30_000]
    good = [f"{name};04AABB0{at};;80" for at, name in enumerate(("Anna", "Tom", "Ida"))]
    for _ in range(100):
        one, other = ("".join(chance.choices(pieces, k=chance.randrange(6))) for _ in range(2))
        found, _ = read(USUAL, good[0], one, good[1], other, good[2])

        assert {("Anna", 80), ("Tom", 80), ("Ida", 80)} <= set(found.values()), (one, other)
