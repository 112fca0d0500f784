"""`wallet purchases` gives one table for several real cars."""

import csv
import json
from datetime import UTC, datetime
from zipfile import ZipFile

import pytest
from msgspec.structs import replace

from ledger_core import TOKEN
from tangleway.buying import read_card
from tangleway.cli.command import run_command
from tangleway.negotiation import Service
from tangleway.negotiation.messages import IssuedReceipt
from tangleway.runtime import Entry, SqlJournal
from tangleway.scripting.checkout import folder_of
from tests.support.dialogues.bought import bought

CARD = 'network = "town"\ncurrency = "EUR"\nnode = "tcp://127.0.0.1:1"\npolicy = ""\n'
CARD += 'broker = "mqtt://127.0.0.1:1"\nnode_key = "{key}"\nkey = "{key}"\n'


def payment(number, day, service, *, euros, receipt="", stay=None, rate="19"):
    at_us = int(datetime.fromisoformat(f"2026-{day}T12").replace(tzinfo=UTC).timestamp() * 1e6)
    memory, paid = bought(1, 1), round(euros * TOKEN)
    issued = IssuedReceipt(number=receipt, seller="=Mühle", taxes=(("VAT", rate),), total=paid)
    size = len(memory.dialogue)
    memory = replace(
        memory,
        dialogue=bytes([number]) * size,
        service=Service(service),
        partner_name="mill",
        call=replace(memory.call, stay=stay and bytes([stay]) * size),
        issued=issued if receipt else None,
    )
    return Entry(
        dialogue=memory.dialogue.hex(),
        role="buyer",
        service=service,
        partner=memory.partner.hex(),
        state="settled",
        quantity=12_345,
        paid=paid,
        snapshot=memory.encode(),
        opened_at_us=at_us,
        changed_at_us=at_us,
    )


@pytest.fixture
async def purchases(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    payments = {
        "anna": [
            payment(1, "04-29", "park", euros=8),
            payment(2, "05-02", "park", euros=3.9, stay=1, receipt="P-7"),
            payment(3, "05-20", "toll", euros=2.5),
            payment(4, "06-02", "charge", euros=1, receipt="9", rate="much"),
        ],
        "ben": [payment(5, "05-10", "charge", euros=1_190, receipt="8")],
    }
    for name, entries in payments.items():
        (card := tmp_path / f"{name}-card.toml").write_text(CARD.format(key=name[0] * 64))
        card.chmod(0o600)
        (tmp_path / f"{name}.toml").write_text(f'card = "{card.name}"')
        (folder := folder_of(read_card(card))).mkdir(parents=True)
        journal = await SqlJournal.open(folder / "journal.db")
        for entry in entries:
            await journal.save(entry)
        await journal.close()

    def run(words, *, code=0):
        capsys.readouterr()
        assert run_command(["wallet", "purchases", *words.split()]) == code
        return capsys.readouterr()[bool(code)]

    return run


@pytest.mark.heavy
def test_a_month_has_one_row_for_each_receipt_of_each_car(purchases):
    may = "anna.toml ben.toml anna-card.toml --month 2026-05"
    assert [row[1:] for row in csv.reader(purchases(f"{may} --format csv").splitlines())] == [
        ["car", "seller", "service", "kWh", "sum", "VAT", "currency", "receipt"],
        ["anna", "'=Mühle", "park", "", "11.90", "1.90", "EUR", "P-7"],
        ["ben", "'=Mühle", "charge", "12.345", "1190.00", "190.00", "EUR", "8"],
        ["anna", "mill", "toll", "", "2.50", "", "EUR", ""],
    ]
    assert purchases(may).endswith("204.40 €, including 191.90 € VAT\n")
    assert purchases("anna.toml --month 2026-04") == "Nothing was bought in 2026-04.\n"
    listed = json.loads(purchases("--config anna.toml --json"))["purchases"]
    assert [each["vat"] for each in listed] == [1_900_000, None, None]

    purchases(f"{may} -o may.xlsx")
    with ZipFile("may.xlsx") as workbook:
        assert b"<v>1190.00</v>" in workbook.read("xl/worksheets/sheet1.xml")


@pytest.mark.parametrize(
    ("words", "reported"),
    [
        ("", "no car is named"),
        ("a.toml --month 2026-13", "write it like 2026-05"),
        ("a.toml --json -o a.csv", "leave out -o"),
        ("missing.toml", "missing.toml"),
    ],
)
def test_invalid_arguments_exit_with_2_and_an_explanation(capsys, words, reported):
    assert run_command(["wallet", "purchases", *words.split()]) == 2
    assert reported in capsys.readouterr().err
