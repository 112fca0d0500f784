"""A kiosk's sales have the same fields in their tables as they had in notes."""

import json
import random
import re
import sqlite3
from base64 import b64decode
from contextlib import closing

import msgspec
import pytest

from tangleway.kiosk.moved_ledger import has_open_business
from tangleway.kiosk.payment_ways import payment_ways
from tangleway.kiosk.sales.sale_store import load_payment, write_sale
from tangleway.kiosk.sales.saved_sales import SaleStage, StaySale, sale_type
from tangleway.negotiation import DialogueState, Service
from tangleway.runtime import JournalDamagedError, JournalReader, MemoryJournal, SqlJournal
from tangleway.upgrades import kiosk_tables
from tests.released.releases import recorded
from tests.released.stored import put_back, written
from tests.support.kiosk.stored_sales import saved_sales
from tests.support.old_journals import convert, plant

JOURNALS = {
    f"{kind}: {name}": text
    for kind in ("town", "backup")
    for name, text in recorded(kind).items()
    if re.search(r"kiosk[^/]*/journal\.db", name) and "'kiosk sale/" in text
}

NOTES = recorded("ended_sales")["kiosk at 44cc46f3"]["journals"]["kiosk"]["notes"]

SALES = [json.loads(b64decode(it)) for name, it in NOTES.items() if name.startswith("kiosk sale/")]

OWN_FIELDS = {each: set(sale_type(each).__struct_fields__) for each in Service}


def sale_in(note):
    """Return a sale as a kiosk has read it from its note."""
    return msgspec.json.decode(note, type=sale_type(Service(json.loads(note)["quote"]["service"])))


def without_accounts(sales):
    own = (
        msgspec.structs.replace(it, account=0) if isinstance(it, StaySale) else it for it in sales
    )
    return {each.number: each for each in own}


def rows_of(journal):
    """Return the schema and the rows, without those that only the kiosk or a dialogue can give."""
    dump = journal.read_tables(lambda file: list(file.iterdump()))
    rows = [each for each in dump if not re.match('INSERT INTO "kiosk_(due|payment)', each)]
    return sorted(re.sub(r"\s", "", each) for each in rows)


@pytest.mark.parametrize("name", JOURNALS)
async def test_released_journal_has_the_same_sales_and_their_payments(name, tmp_path):
    put_back(JOURNALS[name], file := tmp_path / "journal.db")
    before = written(file)
    with JournalReader(file) as reader:
        sales, dialogues = list(map(sale_in, reader.notes("kiosk sale/"))), reader.dialogues()
    seen = payment_ways(file, dialogues), has_open_business(tmp_path)
    assert written(file) == before

    journal = await SqlJournal.open(file)
    try:
        assert without_accounts(saved_sales(journal)) == without_accounts(sales)
        assert not await journal.notes("kiosk sale/")
        for sale in (each for each in sales if each.stage is SaleStage.ENDED and each.paid):
            memory = DialogueState.decode((await journal.session(sale.dialogue)).snapshot)
            payment = load_payment(journal, memory.transactions[0])
            assert (payment.sale, payment.account) == (sale.number, memory.terms.buyer)
            assert (payment.paid, payment.credited) == (memory.paid, memory.credited)
    finally:
        await journal.close()
    assert (payment_ways(file, dialogues), has_open_business(tmp_path)) == seen


def random_sale(chance, number):
    """Return a real sale's note in any state, with any of the fields that it may have or lack."""
    real = chance.choice(SALES)
    sale = {key: real[key] for key in ("payer", "quote", "began_us")} | {"number": number}
    for key in sorted(OWN_FIELDS[real["quote"]["service"]] & real.keys() - {*sale, "account"}):
        value = real[key]
        if key == "stage":
            value = chance.choice(list(SaleStage))
        elif isinstance(value, bool | int | str) and chance.random() < 0.5:
            value = chance.choice(
                {bool: [True, False], int: [0, 7], str: ["", "12", "ü'"]}[type(value)]
            )
        if chance.random() < 0.7:
            sale[key] = value
    return msgspec.json.encode(sale | {"is_given_up": True})


async def test_converted_sales_of_any_state_equal_those_that_a_kiosk_saves(monkeypatch):
    monkeypatch.setattr(kiosk_tables, "_SALES_AT_ONCE", 7)
    chance, old, new = random.Random(239), MemoryJournal(), MemoryJournal()
    notes = {f"kiosk sale/{number}": random_sale(chance, str(number)) for number in range(300)}
    await plant(old, notes)

    sales = saved_sales(await convert(old, since=4))
    assert without_accounts(sales) == without_accounts(map(sale_in, notes.values()))
    before = old.read_tables(derived_columns)
    for journal in (old, new):  # The JSON in a converted row is that of its release.
        await journal.write_tables(lambda file: [write_sale(file, each) for each in sales])
        assert journal.read_tables(derived_columns) == before
    assert rows_of(old) == rows_of(new)


def derived_columns(file):
    columns = "number, service, seller, visit, was_refused, latest_us, outlet, cable_us"
    joined = "kiosk_sale LEFT JOIN kiosk_charge ON sale = number"
    return file.execute(f"SELECT {columns} FROM {joined} ORDER BY number").fetchall()


@pytest.mark.parametrize(
    "damage", [{"paid": "2"}, {"stage": "over"}, {"paid": 2**63}, {"quote": 1}]
)
async def test_damaged_sale_stops_the_conversion_and_leaves_the_journal_unchanged(damage, tmp_path):
    put_back(next(iter(JOURNALS.values())), file := tmp_path / "journal.db")
    with closing(sqlite3.connect(file)) as old, old:
        note = msgspec.json.encode(SALES[0] | damage)
        old.execute("INSERT INTO note VALUES ('kiosk sale/~', ?)", (note,))
    before = written(file)

    with pytest.raises(JournalDamagedError, match="restore it from a copy"):
        await SqlJournal.open(file)
    assert written(file) == before
