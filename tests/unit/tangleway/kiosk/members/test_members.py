"""The members' file as spreadsheets save it, and what members may spend."""

import csv
import datetime as dt
import io
import random
from types import SimpleNamespace

import pytest
import structlog

from ledger_core import TOKEN, Currency, KeyPair
from tangleway.kiosk.cards.prepaid import PrepaidCards
from tangleway.kiosk.errors import ReservationDeclinedError
from tangleway.kiosk.members.charge_table import members_by_dialogue
from tangleway.kiosk.members.member_file import ListedMember, MemberFile, read_members
from tangleway.kiosk.members.on_account import OnAccountPayments
from tangleway.kiosk.offers.quotes import ShownPrice
from tangleway.kiosk.sales.sale_store import store_sale
from tangleway.kiosk.sales.saved_sales import ChargeSale
from tangleway.negotiation import Element, ElementKind, Tariff
from tangleway.runtime import SqlJournal

EURO = Currency("EUR")
JORG = ListedMember("Jörg Müller", "staff", 1_250_500_000)
LAST_HOUR_OF_MARCH_IN_BERLIN_US = 1_774_992_600 * 10**6


def file_of(path):
    return MemberFile(path, currency=EURO, log=structlog.get_logger())


@pytest.mark.parametrize(
    ("text", "encoding"),
    [
        ("name,badge,group,monthly limit\nJörg Müller,04A1B2C3,staff,1250.50\n", "utf-8"),
        ('Jörg Müller,04:a1:b2:c3,staff,"1,250.50"', "utf-8-sig"),
        ("Name;Ausweis;Gruppe;Limit\r\nJörg Müller;04 A1 B2 C3;staff;1.250,50 €\r\n;;;", "cp1252"),
        ("Badge\tDesk\tLimit (€)\tName\tGroup\n04A1B2C3\t7\t1250,5\tJörg Müller\tstaff", "utf-16"),
        ("sep=;\n\nname;badge;group;limit\n Jörg  Müller ;'04A1B2C3;staff;1 250,50\r", "utf-8"),
        ("Member card,Group name,Name,Limit\n04A1B2C3,staff,Jörg Müller,1250.50", "utf-8"),
        ("First name,Last name,Badge,Group,Limit\nJörg,Müller,04A1B2C3,staff,1250.5", "utf-8"),
        ("Name;Vorname;RFID;Gruppe;Monatsbudget\nMüller;Jörg;04A1B2C3;staff;1250,5", "utf-8"),
        ("Nombre;Apellidos;Llave;Tipo;Tope\nJörg;Müller;04A1B2C3;staff;1250,5", "utf-8"),
        ("Member no,Full name,Tag,Group,Limit 2027\n7,Jörg Müller,04A1B2C3,staff,1250.5", "utf-8"),
        ("Members 2026;;\n;;\nBadge;Name;Limit;Group\n04A1B2C3;Jörg Müller;1250,5;staff", "utf-8"),
    ],
)
def test_member_list_is_read_in_any_encoding_delimiter_and_column_order(tmp_path, text, encoding):
    (tmp_path / "members.csv").write_bytes(text.encode(encoding))

    found = file_of(tmp_path / "members.csv").content()

    assert (found.by_badge, found.problems) == ({"4A1B2C3": JORG}, ())


@pytest.mark.parametrize(
    ("row", "problem"),
    [
        ("Eva;;;", "row 3 (Eva): the badge is missing"),
        (";04FFEE11;;", "row 3: write a name"),
        ("Eva;4,52E+13;;", "row 3 (Eva): the spreadsheet has turned the badge into a number"),
        ("Eva;04FFEE11;;plenty", "row 3 (Eva): the monthly limit 'plenty' is no amount"),
        ("Eva;04FFEE11;;-5", "row 3 (Eva): the monthly limit '-5' is no amount"),
        ("Eva;04-aa-bb-01;;", "row 3 (Eva): Anna has the same badge"),
        ("Anna;04FFEE11;;70", "row 3 (Anna): row 2 has this name with another group or limit"),
    ],
)
def test_bad_row_is_reported_and_the_other_rows_are_loaded(row, problem):
    found = read_members(f"name;badge;group;limit\nAnna;04AABB01;;50\n{row}\nTom;04AABB02", EURO)

    assert [each.name for each in found.by_badge.values()] == ["Anna", "Tom"]
    assert [each[: len(problem)] for each in found.problems] == [problem]


@pytest.mark.parametrize(
    ("heading", "cells", "problem"),
    [
        ("Deckel", "50,00", "column 'Deckel' is not understood, so nobody has a limit"),
        ("Sparte;Limit", "staff;", "column 'Sparte' is not understood, so nobody has a group"),
        ("", "50", "column 3 is not understood, so nobody has a limit"),
        ("Max 2027", "50", "column 'Max 2027' is not understood, so nobody has a limit"),
        ("Limit kWh", "50", "column 'Limit kWh' is not understood, so it has no effect"),
        ("Energy limit", "50 kWh", "column 'Energy limit' is not understood, so it has no effect"),
        ("Ready;Amount", "7:00;20", "column 'Amount' is not understood, so it has no effect"),
        ("Off", "07:00", "column 'Off' is not understood, so all cars charge at once"),
        ("Department;Group;Departure date", "Sales;;2027-01-31", ""),
        ("Discount", "50%", "column 'Discount' is not understood, so nobody has a group"),
        ("Desk;Limit", "7;", ""),
        ("Contact;Phone;City;Empty", "anna@club.example;012345;Ulm;", ""),
    ],
)
def test_unknown_column_is_reported_if_it_may_hold_a_missing_field(heading, cells, problem):
    found = read_members(f"Name;Badge;{heading}\nAnna;04AABB01;{cells}", EURO)

    assert "".join(each.partition(":")[0] for each in found.problems) == problem
    assert found.with_badge("04AABB01").name == "Anna"


@pytest.mark.parametrize(
    ("one", "other", "is_same"),
    [
        ("41122334455", "041122334455", True),
        ("0a:1b:2c:3d:4e:5f", "VID:0A1B2C3D4E5F", True),
        ("04D1E2F3", "F3E2D104", False),
        ("04D1E2F3", f"{0x04D1E2F3:010}", False),
        ("04D1E2F3", str(0xF3E2D104), False),
    ],
)
def test_badge_in_another_notation_matches_or_suggests_the_likely_member(one, other, is_same):
    for listed, read in ((one, other), (other, one)):
        found = read_members(f"Anna,{listed}", EURO)

        assert bool(found.with_badge(read)) == is_same
        assert (found.likely_owner(read), found.likely_owner("9F00C1D2")) == ("Anna", "")


@pytest.mark.parametrize(
    "text",
    [
        "Nr;Voornaam;Achternaam;Sleutel\n1;Eva;Kern;04AABB01",
        "Name;Phone;Key\nEva Kern;01711234567;04AABB01",
        "Name;Mitgliedsausweis;Ladekarte\nEva Kern;17;04AABB01",
        "Name;Badge 1;Badge 2\nEva Kern;04AABB02;04AABB01",
    ],
)
def test_badge_column_is_recognised_among_other_numeric_columns(text):
    assert read_members(text, EURO).with_badge("04AABB01") == ListedMember("Eva Kern", "", None)


@pytest.mark.parametrize(
    ("heading", "cells"),
    [
        ("ready by;kWh;own outlet", "07:00;20.5;Left"),
        ("Own_Outlet;Energy (kWh);Ready-by", "left;20,5 kWh;7:00:00 AM"),
        ("Fertig bis;kWh;Eigener Ladepunkt", "7 Uhr;20,50;LEFT"),
    ],
)
def test_departure_time_requested_energy_and_own_outlet_are_read(heading, cells):
    found = read_members(f"name;badge;{heading}\nAnna;04AABB01;{cells}\nAnna;04AABB02", EURO)

    assert found.charge_requests == {"Anna": (dt.time(7), 20_500, 10_000)}
    assert (found.own_outlets, found.problems) == ({"left": "Anna"}, ())


@pytest.mark.parametrize(
    ("heading", "alerts"),
    [
        ("Name;Badge;Group;Energy limit", 1),
        ("Name;Badge;Group;Energy limit (EUR)", 0),
        ("Wer;Kennung;Energietarif;Energiekosten", 0),
    ],
)
def test_similar_headings_are_not_mistaken_for_the_limit_or_departure_time(heading, alerts):
    row = "Anna;04AABB01;staff;50;2027-06-30;07:00;20 kWh"
    found = read_members(f"{heading};Departure;Ready by;Energy\n{row}", EURO)

    assert list(found.rows) == [("Anna", "staff", 50 * TOKEN)]
    assert (found.charge_requests, len(found.problems)) == (
        {"Anna": (dt.time(7), 20_000, 10_000)},
        alerts,
    )


def test_departure_time_is_parsed_in_all_common_notations():
    for minute in [0, 720, *random.Random(1).sample(range(1_440), 30)]:
        time = dt.time(*divmod(minute, 60))
        for notation in ("%H:%M", "%H:%M:%S", "%I:%M %p", "%H.%M", "%Hh%M"):
            found = read_members(f"name;badge;ready by\nAnna;04AABB01;{time:{notation}}", EURO)
            assert found.charge_requests == {"Anna": (time, 0, 10_000)}


@pytest.mark.parametrize(
    ("row", "problem", "outlets"),
    [
        ("Eva;04FFEE11;25:00;;", "row 3 (Eva): '25:00' is no time", {"1": "Anna"}),
        ("Eva;04FFEE11;0.291667;;", "row 3 (Eva): '0.291667' is no time", {"1": "Anna"}),
        ("Eva;04FFEE11;7:00;20000;", "row 3 (Eva): '20000' is no energy", {"1": "Anna"}),
        ("Anna;04FFEE11;8:00;;2", "row 3 (Anna): the time and kWh", {"1": "Anna", "2": "Anna"}),
        ("Eva;04FFEE11;;;1", "row 3 (Eva): Anna has the same own outlet", {}),
    ],
)
def test_invalid_charge_request_or_outlet_is_reported_but_the_badge_works(row, problem, outlets):
    found = read_members(f"name;badge;ready by;kWh;own outlet\nAnna;04AABB01;7;;1\n{row}", EURO)

    assert [each[: len(problem)] for each in found.problems] == [problem]
    assert (found.charge_requests, found.own_outlets) == (
        {"Anna": (dt.time(7), 0, 10_000)},
        outlets,
    )
    assert found.with_badge("04FFEE11")


def test_columns_headed_only_outlet_or_bay_assign_no_personal_outlet_to_a_member():
    assert not read_members("name;badge;outlet;bay\nAnna;04AABB01;1;2", EURO).own_outlets


def test_names_with_csv_special_characters_are_read_unchanged():
    chance = random.Random(1)
    for _ in range(50):
        names = [f"{n}" + "".join(chance.choices('ab,;"=[é', k=6)) for n in range(5)]
        text = io.StringIO()
        rows = [("name", "badge"), *((name, f"04AABB0{n}") for n, name in enumerate(names))]
        csv.writer(text, delimiter=chance.choice(",;\t"), lineterminator="\n").writerows(rows)

        assert [each.name for each in read_members(text.getvalue(), EURO).rows] == names


def test_file_changes_are_reloaded_and_an_unreadable_file_keeps_the_old_members(tmp_path):
    path = tmp_path / "members.csv"
    members = file_of(path)
    assert not members.content().rows

    path.write_text("Anna,04AABB01")
    assert len(members.content().rows) == 1

    path.write_bytes("Jörg,04AABB02\n".encode() + "Zoë,04AABB03".encode("cp1252"))
    assert [each.name for each in members.content().rows] == ["Anna"]
    assert "line 2 is not UTF-8 text" in members.content().problems[0]

    path.unlink()
    path.mkdir()
    assert len(members.content().rows) == 1
    assert "cannot be read" in members.content().problems[0]


@pytest.mark.heavy
async def test_members_charges_share_one_monthly_limit_in_the_billing_time_zone(tmp_path):
    (tmp_path / "members.csv").write_text("Anna,04AABB01,,10")
    journal = await SqlJournal.open(tmp_path / "journal.db")
    clock = SimpleNamespace(now_us=lambda: LAST_HOUR_OF_MARCH_IN_BERLIN_US)
    runtime = SimpleNamespace(journal=journal, clock=clock, key_pair=KeyPair.generate())
    payments = OnAccountPayments(
        PrepaidCards(journal, secret=b"s" * 32),
        runtime,
        members=file_of(tmp_path / "members.csv"),
        time_zone="Europe/Berlin",
    )
    tariff = Tariff(elements=(Element(kind=ElementKind.ENERGY, price=1),))
    price = ShownPrice(seller="mill", place="1", tariff=tariff, at_most=80 * TOKEN)
    try:
        (payer,) = await payments.allowance("04:aa:bb:01")
        for each in "abcd":
            sale = ChargeSale(number=each, payer=payer, quote=price, began_us=0, dialogue=each)
            await store_sale(journal, sale)

        assert {await payments.reserve(each, payer, 80 * TOKEN) for each in "aab"} == {10 * TOKEN}
        for each in "aab":
            await payments.capture(each, 7 * TOKEN)
        assert (await payments.taken_for("b")).amount == 3 * TOKEN
        with pytest.raises(ReservationDeclinedError):
            await payments.reserve("c", payer, TOKEN)
        for _ in range(2):
            await payments.refund("a", 2 * TOKEN)
        assert await payments.reserve("d", payer, 80 * TOKEN) == 2 * TOKEN

        clock.now_us = lambda: LAST_HOUR_OF_MARCH_IN_BERLIN_US + 3_600 * 10**6
        await payments.capture("d", 2 * TOKEN)
        assert await payments.balance(payer) == 8 * TOKEN
        await payments.refund("b", TOKEN)
        assert await payments.balance(payer) == 9 * TOKEN
        (tmp_path / "members.csv").write_text("AN NA,04AABB01,,10")
        assert list((await payments.allowance("04AABB01")).values()) == [9 * TOKEN]
        await payments.forget("a")
    finally:
        await journal.close()
    assert members_by_dialogue(tmp_path / "journal.db") == dict.fromkeys("abd", "Anna")


@pytest.mark.parametrize(
    "heading",
    [
        "ready by;kWh;minimum kWh",
        "Departure;Energy;Minimum",
        "departure_time;Requested energy (kWh);Minimum charge [kWh]",
        "Leaves at;kWh needed;Min. kWh",
        "Abfahrtszeit;Energiebedarf in kWh;Mindestladung",
        "Heure de départ;Énergie;Charge minimale",
    ],
)
def test_common_headings_for_departure_time_and_energy_are_recognised(heading):
    rows = "Anna;04AABB01;07:00;20;\nTom;04AABB02;07:00;;0\nEva;04AABB03;07:00;;7,5"
    found = read_members(f"Name;Badge;{heading}\n{rows}", EURO)

    energies_wh = [(each.energy_wh, each.minimum_wh) for each in found.charge_requests.values()]
    assert (energies_wh, found.problems) == ([(20_000, 10_000), (0, 0), (0, 7_500)], ())
