"""The verb `wallet purchases`: lists a car's purchases with time, place, seller and price."""

from datetime import UTC, datetime
from pathlib import Path
from typing import Annotated, Any

import msgspec
import typer
from typer import Option

from ledger_core import Currency, currency_in_use, format_money
from ledger_core.units import US_PER_S
from tangleway.basics.text_table import table_lines
from tangleway.cli.lines import say, say_json
from tangleway.cli.network_currency import adopt_currency
from tangleway.cli.options import Config, Json
from tangleway.negotiation import DialogueState
from tangleway.runtime import Entry, JournalReader
from tangleway.settings import load
from vehicle_agent import VehicleSettings

KEY_SHOWN = 8
"""Number of digits of a seller's key that are shown, to distinguish sellers with the same name."""

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command("purchases", epilog="Example: tangleway wallet purchases --config vehicle.toml")
def purchases(
    config: Config,
    *,
    latest: Annotated[
        int, Option(metavar="N", min=1, max=100_000, help="Show at most this many purchases.")
    ] = 100,
    json: Json = False,
) -> None:
    """List a car's purchases and their sellers.

    Reads the car's journal, also while the car is driving. The oldest purchase comes first.
    """
    settings = load(config, VehicleSettings)
    roads = None if settings.wish else settings.road_network()  # A real car has no map.
    with JournalReader(Path(settings.journal)) as journal:
        adopt_currency(Currency(settings.ledger.currency) or journal.currency())
        found = [_purchase_facts(entry) for entry in journal.purchases(latest)]
    for each in found:
        position_m = each["position_m"]
        each["near"] = None if position_m is None or roads is None else roads.nearest(position_m)
    if json:
        say_json({"schema": "tangleway.wallet.purchases/1", "purchases": found}, indent=2)
    else:
        say(*_purchase_lines(found))


def _purchase_facts(entry: Entry) -> dict[str, Any]:
    """Return one purchase as JSON values; amounts are base units, times microseconds."""
    memory = DialogueState.decode(entry.snapshot)
    return {
        "at_us": entry.changed_at_us,
        "service": entry.service,
        "quantity": entry.quantity,
        "unit": entry.unit,
        "paid": entry.paid - memory.credited,
        "seller": memory.partner_name,
        "seller_key": entry.partner,
        "place": memory.terms.place if memory.terms else "",
        "position_m": memory.partner_position_m,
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
