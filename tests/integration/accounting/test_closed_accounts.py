"""Accounts stay closed: a refund, another network or a lost journal changes no past day."""

import csv
import datetime as dt
import json
import re
from pathlib import Path

import openpyxl
import pytest
from msgspec.structs import replace

from charger_agent import ChargerSettings
from ledger_core import TOKEN, Currency, using_currency
from tangleway.cli.example import examples_folder
from tangleway.negotiation import DialogueState
from tangleway.operations.folders.own_sales import own_sellers
from tangleway.runtime import SqlJournal
from tangleway.runtime.accounts import (
    SalesBook,
    chosen_zone,
    save_period,
    with_chosen_utc,
)
from tangleway.runtime.clock import ManualClock
from tangleway.settings import load
from tests.integration.support.dated_sales import AMSTERDAM, SQUARE, at, refund, sell
from tests.integration.support.exported_sales import SETTINGS, entry_of
from tests.released.releases import STORED
from tests.released.stored import put_back
from tests.support.kiosk.refunded_stays import parked_and_left, refund as refund_latest_stay
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.processes.owners_business import SITE
from tests.support.processes.running_command import run_here
from tests.support.records.sold import reading, sold
from tests.support.town.shops import car_park, open_shop
from tests.support.town.town import Town


def export(data: Path, *options: object, form: str = "csv") -> str:
    ran = run_here("sessions", "export", "--data", data, "--format", form, *options)
    assert ran.returncode == 0, ran.stderr
    return ran.stdout


def rows(data: Path, *options: object, only: str) -> list[tuple[str, ...]]:
    table = csv.DictReader(export(data, *options).splitlines())
    return [tuple(row[name] for name in only.split(",")) for row in table]


@pytest.fixture
async def journal(tmp_path: Path):
    opened = await SqlJournal.open(tmp_path / "journal.db")
    yield opened
    await opened.close()


@pytest.mark.parametrize("is_released", [False, True])
async def test_refund_in_january_does_not_change_decembers_export(journal, tmp_path, is_released):
    (records := tmp_path / "records.toml").write_text(SETTINGS)
    await save_period(journal, SQUARE)
    await sell(journal, b"a", 2 * TOKEN, "2026-12-31 23:55")
    await sell(journal, b"b", 3 * TOKEN, "2027-01-01 00:05")  # December in UTC.

    def december() -> list[str]:
        until = ("--until", "2026-12-31", "--settings", records)
        totals = export(tmp_path, "--by", "month", *until)
        return [export(tmp_path, *until), totals, export(tmp_path, *until, form="apds")]

    before = december()
    await refund(journal, b"a", TOKEN // 2, "2027-01-04 09:00", is_released=is_released)
    assert december() == before

    columns = "month,sales,tokens,given back,network,seller,currency"
    assert rows(tmp_path, "--by", "month", only=columns) == [
        ("2026-12", "1", "2", "0", "street", "square", "tokens"),
        ("2027-01", "1", "3", "0.5", "street", "square", "tokens"),
    ]
    assert rows(tmp_path, "--since", "2027-01-02", only="ended,kind,given back,session") == [
        ("2027-01-04 09:00:00", "refund", "0.5", (b"a" * 16).hex())
    ]
    stays = export(tmp_path, "--since", "2027-01-02", "--settings", records, form="apds")
    assert len(json.loads(stays)) == 1


async def test_dashboards_daily_sales_and_refund_totals_match_the_export(journal, tmp_path):
    """Each is rounded to cents; a sale in the network before does not count."""
    await save_period(journal, replace(SQUARE, network="old"))
    await sell(journal, b"o", TOKEN, "2027-01-04 00:01")
    await save_period(journal, replace(SQUARE, since_us=at("2027-01-04 00:02"), currency="EUR"))
    await sell(journal, b"a", 1_005_000, "2027-01-04 00:05")
    await sell(journal, b"b", 2_004_000, "2027-01-12 00:05")
    await refund(journal, b"a", 502_000, "2027-01-12 09:00")

    since = ("--by", "day", "--since", "2027-01-11")
    assert rows(tmp_path, *since, only="day,sales,EUR,given back")[0] == (
        ("2027-01-12", "1", "2.00", "0.51")
    )

    with using_currency(Currency("EUR")):
        book = SalesBook(journal, ManualClock(now_us=at("2027-01-12 12:00")), zone=AMSTERDAM)
        await book.load()
        assert (book.news["today"], book.news["refunded"]) == ((1, 2_000_000), (510_000, 510_000))

        book = SalesBook(journal, ManualClock(now_us=at("2027-01-04 12:00")), zone=AMSTERDAM)
        await book.load()
        assert book.week == (2, 3_010_000)  # The clock is set back, so the later sale counts, too.


async def test_money_of_two_networks_is_not_added_up(journal, tmp_path):
    await sell(journal, b"a", TOKEN, "2027-03-01 10:00")
    moved = replace(SQUARE, since_us=at("2027-03-02 00:00"), network="town", network_number=8)
    await save_period(journal, replace(moved, currency="EUR"))
    await sell(journal, b"b", 2 * TOKEN, "2027-03-03 10:00")

    assert rows(tmp_path, "--by", "month", only="month,amount,network,currency") == [
        ("2027-03", "1", "number 7", "tokens"),
        ("2027-03", "2.00", "town", "EUR"),
        ("rounding 2027-03", "0.00", "town", "EUR"),
    ]


async def test_export_combines_several_sellers_and_refuses_mixed_currencies(tmp_path):
    """A seller that is named twice counts once, and the neighbour's sales do not count."""
    for name, letter, paid in (("mill", b"a", 1), ("square", b"b", 2), ("neighbour", b"c", 4)):
        (tmp_path / f"{name}.toml").write_text(f'name = "{name}"\njournal = "{name}.db"')
        journal = await SqlJournal.open(tmp_path / f"{name}.db")
        await save_period(journal, replace(SQUARE, name=name))
        await sell(journal, letter, paid * TOKEN, "2027-03-01 10:00")
        await journal.close()
    both = (tmp_path / "mill.toml", "--data", tmp_path / "square.toml")

    months = rows(*both, "--data", tmp_path / "mill.db", "--by", "month", only="tokens,seller")
    assert months == [("3", "mill square")]
    assert rows(*both, only="site,tokens") == [("mill", "1"), ("square", "2")]
    assert rows(*both, "--by", "outlet", only="tokens") == [("1",), ("2",)]

    ledger = 'ledger = { endpoint = "tcp://127.0.0.1:1", currency = "EUR" }'
    (tmp_path / "square.toml").write_text(f'journal = "square.db"\n{ledger}')
    mixed = run_here("sessions", "export", "--data", *both, "--format", "csv")
    assert (mixed.returncode, mixed.stdout) == (2, "")
    assert "different currencies" in mixed.stderr


async def test_sale_across_the_daylight_saving_change_shows_both_utc_offsets(journal, tmp_path):
    await save_period(journal, SQUARE)
    await sell(journal, b"a", TOKEN, "2027-10-31 02:10+01:00", began="2027-10-31 02:20+02:00")

    assert rows(tmp_path, only="ended,clock") == [("2027-10-31 02:10:00", "UTC+02:00 to UTC+01:00")]
    assert rows(tmp_path, "--time-zone", "UTC", only="ended") == [("2027-10-31 01:10:00",)]
    wrong = ("--data", tmp_path, "--format", "csv", "--time-zone", "Mars/Base")
    assert run_here("sessions", "export", *wrong).returncode == 2


async def test_excel_export_has_daily_totals_with_euro_value_and_vat(journal, tmp_path):
    (records := tmp_path / "records.toml").write_text(SETTINGS + '[[taxes]]\npercentage = "25"')
    await save_period(journal, SQUARE)
    await sell(journal, b"a", 10 * TOKEN, "2027-03-01 10:00")
    export(tmp_path, "--settings", records, "-o", tmp_path / "sales.xlsx", form="xlsx")

    day = dict(zip(*openpyxl.load_workbook(tmp_path / "sales.xlsx")["day"].values, strict=True))
    assert day["day"].date() == dt.date(2027, 3, 1)
    assert [day[each] for each in ("tokens", "value in EUR", "net", "VAT 25 %")] == [10, 5, 4, 1]


async def test_sales_are_rebuilt_from_receipts_if_the_journal_is_lost(tmp_path):
    """That holds for export and dashboard; another seller's receipts in the folder do not count."""
    for name, text in STORED:
        put_back(text, tmp_path / name)
    site, columns = tmp_path / "mill-charger", "session,place,kWh,tokens,buyer"
    [whole] = rows(site, only=columns)
    journal = await SqlJournal.open(site / "journal.db")
    [entry] = await journal.sales(0)
    await journal.close()
    terms = DialogueState.decode(entry.snapshot).terms

    for key, expected in ((terms.seller, [whole]), (b"x" * 32, [])):
        for file in site.glob("journal.db*"):
            file.unlink()
        journal = await SqlJournal.open(site / "journal.db")
        now_us = entry.changed_at_us + 1
        await save_period(
            journal, replace(SQUARE, since_us=now_us, key=key, network_number=terms.network)
        )
        book = SalesBook(journal, ManualClock(now_us=now_us), receipts=site / "receipts")
        await book.load()
        await journal.close()

        assert rows(site, only=columns) == expected
        assert book.week == (len(expected), entry.paid * len(expected))


@pytest.mark.parametrize("is_advance", [False, True])
async def test_refunds_are_rebuilt_from_the_receipts_folder_if_the_journal_is_lost(
    tmp_path, monkeypatch, is_advance
):
    """Here the journal is replaced by a backup from before the sale."""
    for name, text in STORED:
        put_back(text, tmp_path / name)
    (records := tmp_path / "records.toml").write_text(SETTINGS.replace("mill-1", "left"))
    site = tmp_path / "mill-charger"
    journal = await SqlJournal.open(site / "journal.db")
    [entry] = await journal.sales(0)
    memory, clock = (
        DialogueState.decode(entry.snapshot),
        ManualClock(now_us=entry.changed_at_us + 1),
    )
    period = replace(SQUARE, key=memory.terms.seller, network_number=memory.terms.network)
    await save_period(journal, period)

    memory.credited = 1_000
    if is_advance:  # The stored sale has earned its whole payment.
        for module in ("rules", "sales_book"):
            monkeypatch.setattr(f"tangleway.runtime.accounts.{module}.unearned", lambda _: 1_000)
    book = SalesBook(journal, clock, receipts=site / "receipts")
    changed = replace(entry, snapshot=memory.encode())
    await journal.save(changed, notes=book.refund_notes(memory))
    (site / "receipts" / "given-back.jsonl").write_text('{"dialogue": "cut sh')
    await book.note_beside_receipt(entry.dialogue)

    async def accounts(journal) -> object:
        book = SalesBook(journal, clock, receipts=site / "receipts")
        await book.load()
        await journal.close()
        cdrs = json.loads(export(site, "--settings", records, form="ocpi"))
        table = rows(site, only="kind,tokens,given back")
        return book.news, table, [each["total_cost"] for each in cdrs]

    whole = await accounts(journal)
    assert whole[0]["week"] == (1, entry.paid - (1_000 if is_advance else 0))
    assert len(whole[1]) == (1 if is_advance else 2)

    for file in site.glob("journal.db*"):
        file.unlink()
    restored = await SqlJournal.open(site / "journal.db")
    await save_period(restored, period)
    assert await accounts(restored) == whole


async def test_fully_returned_advance_payment_nets_to_zero_in_the_ocpi_export(journal, tmp_path):
    (records := tmp_path / "records.toml").write_text(SETTINGS)
    entry = entry_of(sold(readings=(reading(0), reading(30, time_s=30)), paid=TOKEN))
    memory = DialogueState.decode(entry.snapshot)
    memory.credited = TOKEN
    await journal.save(replace(entry, paid=TOKEN, snapshot=memory.encode()))

    cdrs = json.loads(export(tmp_path, "--settings", records, form="ocpi"))
    assert [each["total_cost"]["before_taxes"] for each in cdrs] == [0.5, -0.5]


async def test_refund_appears_at_once_in_a_running_car_parks_sales_totals(town: Town, tmp_path):
    async with (
        town.playing(limit_s=4_000),
        open_shop(town, car_park()) as shop,
        town_kiosk(town, "square") as at_kiosk,
    ):
        _, paid = await parked_and_left(at_kiosk)
        shop.runtime.sales._receipts = tmp_path  # A simulated agent has no folder.
        await refund_latest_stay(town, shop.runtime, paid - 1)
        while await shop.runtime.journal.notes("debt/refund/"):
            await town.clock.sleep(1)
        noted = json.loads((tmp_path / "given-back.jsonl").read_text().splitlines()[-1])
        assert noted["refund"]["amount"] == paid - 1

        restarted = SalesBook(shop.runtime.journal, town.clock)
        await restarted.load()
        assert restarted.news == shop.desk.sales.news
        assert (restarted.week, restarted.news["refunded"]) == ((1, paid), (paid - 1, paid - 1))


@pytest.mark.parametrize(
    ("line", "zone", "ended"),
    [('time_zone = "UTC"', "Etc/UTC", "2026-12-31 23:05:00"), ("", "", "2027-01-01 00:05:00")],
)
async def test_explicit_utc_setting_overrides_the_machines_time_zone(
    journal, tmp_path, line, zone, ended
):
    text = SITE.format(node=5600, broker=1883, no_key="ab" * 32)
    text = text.replace("published = true,", f"published = true, {line}{line and ','}")
    (file := tmp_path / "site.toml").write_text(text)
    await save_period(journal, SQUARE)
    await sell(journal, b"a", TOKEN, "2027-01-01 00:05")

    assert rows(file, only="ended") == [(ended,)]
    assert chosen_zone(with_chosen_utc(load(file, ChargerSettings), file)) == zone


@pytest.mark.parametrize(
    ("example", "role"),
    [
        ("ocpp16/charger.toml", "charger"),
        ("gates/parking.toml", "car_park"),
        ("gates/toll.toml", "toll"),
    ],
)
async def test_export_takes_seller_name_network_and_time_zone_from_the_settings_file(
    journal, tmp_path, example, role
):
    text = (examples_folder() / example).read_text("utf-8")
    text = text.replace("[pricing]\n", '[pricing]\ntime_zone = "Asia/Tokyo"\n')
    (file := tmp_path / "site.toml").write_text(re.sub("(?m)^journal =.*", "", text), "utf-8")
    await sell(journal, b"a", TOKEN, "2026-12-31 17:00")

    [seller] = own_sellers(file)
    assert seller.role == role
    assert rows(file, only="ended,site,network") == [
        ("2027-01-01 01:00:00", seller.name, seller.network)
    ]
