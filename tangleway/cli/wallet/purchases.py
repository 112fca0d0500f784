"""The verb `wallet purchases`: lists what cars have bought, from their journals."""

import re
import sys
from datetime import UTC, datetime
from pathlib import Path
from typing import Annotated, Any

import msgspec
import typer
from typer import Argument, Option

from ledger_core import Currency, InputError, currency_in_use, format_money
from ledger_core.units import US_PER_S
from tangleway.basics.terminal_lines import remark, say, say_json
from tangleway.basics.text_table import table_lines
from tangleway.buying import read_card
from tangleway.cli.arguments.options import Json
from tangleway.cli.terminal.table_output import PRINTED, TableFile, TableForm, write_table
from tangleway.cli.wallet.tax_table import CarPurchase, tax_lines, tax_table, with_joined_stays
from tangleway.operations.folders.network_currency import adopt_currency
from tangleway.runtime import Entry, JournalReader, ReceiptFolder
from tangleway.scripting.checkout import folder_of
from tangleway.settings import load, read_table
from vehicle_agent import VehicleSettings
from vehicle_agent.real import CarSettings

KEY_SHOWN = 8
"""Number of digits of a seller's key that are shown, to distinguish sellers with the same name."""

SHOWN_PURCHASES = 100

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(
    "purchases",
    epilog="Example: tangleway wallet purchases anna.toml ben.toml --month 2026-05 -o may.xlsx",
)
def purchases(
    files: Annotated[
        list[Path] | None, Argument(metavar="[FILE]...", help="Settings or cards of the cars.")
    ] = None,
    *,
    config: Annotated[
        list[Path] | None, Option(metavar="FILE", help="The same as an argument.")
    ] = None,
    month: Annotated[
        str | None, Option(metavar="YYYY-MM", help="Only this month, by this machine's clock.")
    ] = None,
    latest: Annotated[
        int | None,
        Option(
            metavar="N",
            min=1,
            max=100_000,
            help="Show at most this many purchases; default: 100, but all for a month or a file.",
        ),
    ] = None,
    output: TableFile = PRINTED,
    form: TableForm = None,
    json: Json = False,
) -> None:
    """List the purchases of cars, with seller, sum, VAT and receipt number.

    Reads the cars' journals, also while they are driving. The oldest purchase comes first.
    """
    cars = [*(files or ()), *(config or ())]
    is_export = output != PRINTED or form is not None
    if not cars:
        raise InputError("no car is named: add its file, such as car.toml")
    if month is not None and not re.fullmatch(r"[0-9]{4}-(0[1-9]|1[0-2])", month):
        raise InputError(f"{month!r} is not a month: write it like 2026-05")
    if json and is_export:
        raise InputError("--json prints its document: leave out -o and --format")
    if len(cars) == 1 and not (month or is_export or _card_file(cars[0])):
        _show_with_places(cars[0], latest or SHOWN_PURCHASES, json=json)
        return

    found = [each for each in _purchases_of(cars) if month in {None, f"{each.time:%Y-%m}"}]
    shown = found[-(latest or (len(found) if month or is_export else SHOWN_PURCHASES)) :]
    if len(shown) < len(found):
        remark(f"tangleway: these are the latest {len(shown)} of {len(found)} purchases")
    if json:
        _say_document([*map(_purchase_facts, shown)])
    elif is_export:
        write_table(tax_table(shown), output, form)
    elif shown:
        say(*tax_lines(shown))
    else:
        say(f"Nothing was bought in {month}." if month else "Nothing was bought yet.")


def _card_file(file: Path) -> Path | None:
    """Return the card of a real car's file, which may be that card; None for a car with a key."""
    table = read_table(file)
    if "card" in table:
        return Path(load(file, CarSettings, environment={}).card)
    return file if "key" in table else None


def _files_of(file: Path) -> tuple[Path, Path, Currency]:
    """Return a car's journal, the folder of its receipts, and its currency."""
    if (card_file := _card_file(file)) is None:
        settings = load(file, VehicleSettings)
        journal = Path(settings.journal).resolve()
        return journal, Path(settings.receipts).resolve(), Currency(settings.ledger.currency)
    card = read_card(card_file)
    return folder_of(card) / "journal.db", folder_of(card) / "receipts", Currency(card.currency)


def _without_lost(entries: list[Entry], receipts: Path, *, car: Path) -> list[Entry]:
    """Leave out the purchases whose payments a restored ledger has lost, and say so."""
    lost = ReceiptFolder(receipts).lost_transactions()
    kept = [each for each in entries if lost.isdisjoint(each.transactions)]
    if count := len(entries) - len(kept):
        remark(
            f"tangleway: a restored ledger has lost payments of {car}, so they are left out"
            f" ({count}): `wallet history` shows those that the ledger has"
        )
    return kept


def _purchases_of(files: list[Path]) -> list[CarPurchase]:
    """Return all purchases, oldest first. Two files with the same journal count once."""
    found: list[CarPurchase] = []
    journals = {_files_of(file): file for file in reversed(files)}
    has_namesakes = len({file.stem for file in journals.values()}) < len(journals)
    for (path, receipts, named), file in journals.items():
        if not path.exists():
            remark(f"tangleway: {file} has no journal at {path}: run this where its agent runs")
            continue
        with JournalReader(path) as journal:
            currency = named or journal.currency()
            entries = _without_lost(journal.purchases(sys.maxsize), receipts, car=file)
        car = str(file) if has_namesakes else file.stem
        found += with_joined_stays(CarPurchase.of(it, car=car, currency=currency) for it in entries)
    return sorted(found, key=lambda each: (each.time, each.car))


def _show_with_places(file: Path, latest: int, *, json: bool) -> None:
    """Show each payment of a car with a key, and where on its map it was made."""
    settings = load(file, VehicleSettings)
    roads = None if settings.wish else settings.road_network()  # A real car has no map.
    with JournalReader(Path(settings.journal)) as journal:
        adopt_currency(currency := Currency(settings.ledger.currency) or journal.currency())
        found = [
            _purchase_facts(CarPurchase.of(entry, car=file.stem, currency=currency))
            for entry in _without_lost(journal.purchases(latest), Path(settings.receipts), car=file)
        ]
    for each in found:
        if roads is not None and each["position_m"] is not None:
            each["near"] = roads.nearest(each["position_m"])
    if json:
        _say_document(found)
    else:
        say(*_purchase_lines(found))


def _say_document(found: list[dict[str, Any]]) -> None:
    say_json({"schema": "tangleway.wallet.purchases/1", "purchases": found}, indent=2)


def _purchase_facts(purchase: CarPurchase) -> dict[str, Any]:
    """Return one purchase as JSON values; amounts are base units, times microseconds."""
    entry = purchase.entry
    memory = purchase.memory
    return {
        "at_us": entry.changed_at_us,
        "car": purchase.car,
        "service": entry.service,
        "quantity": purchase.quantity,
        "unit": entry.unit,
        "paid": purchase.paid,
        "vat": purchase.vat,
        "currency": purchase.currency.code,
        "seller": memory.partner_name,
        "seller_key": entry.partner,
        "place": memory.terms.place if memory.terms else "",
        "position_m": memory.partner_position_m,
        "near": None,
        "dialogue": entry.dialogue,
        "transactions": list(entry.transactions),
        "receipt": msgspec.to_builtins(memory.issued),
    }


def _purchase_lines(found: list[dict[str, Any]]) -> list[str]:
    """Return purchases as lines, and their total."""
    if not found:
        return ["The car has bought nothing yet."]
    currency = currency_in_use()
    rows: list[tuple[str, ...]] = [
        ("time (UTC)", currency.unit, "what", "seller", "key", "place", "near")
    ]
    rows += [_purchase_row(each) for each in found]
    total = format_money(sum(currency.round(each["paid"]) for each in found))
    return [*table_lines(rows, numbers={currency.unit}), "", f"total: {total}"]


def _purchase_row(purchase: dict[str, Any]) -> tuple[str, ...]:
    moment = datetime.fromtimestamp(purchase["at_us"] / US_PER_S, tz=UTC)
    return (
        f"{moment:%Y-%m-%d %H:%M:%S}",
        currency_in_use().sum_digits(purchase["paid"]),
        f"{purchase['service']}, {purchase['quantity']} {purchase['unit']}",
        purchase["seller"],
        purchase["seller_key"][:KEY_SHOWN],
        purchase["place"],
        purchase["near"] or "",
    )
