"""Format 5: moves a kiosk's sales from notes into tables, with the ids of their payments."""

import json
import sqlite3
import zlib
from collections.abc import Iterator
from typing import Any, Literal

import msgspec
from msgspec.structs import asdict

from tangleway.upgrades.converted_fields import converts
from tangleway.upgrades.stored_notes import Fields

_IS_SALE = "name >= 'kiosk sale/' AND name < 'kiosk sale0'"

_TABLES = {
    "kiosk_sale": """
        number VARCHAR NOT NULL, payer VARCHAR NOT NULL, began_us INTEGER NOT NULL,
        ended_us INTEGER NOT NULL, stage VARCHAR NOT NULL, dialogue VARCHAR NOT NULL,
        place VARCHAR NOT NULL, currency VARCHAR NOT NULL, reserved INTEGER,
        takes_whole_balance BOOLEAN NOT NULL, too_little INTEGER NOT NULL, paid INTEGER NOT NULL,
        rounding INTEGER NOT NULL, unpaid INTEGER NOT NULL, refunded INTEGER NOT NULL,
        old_debt INTEGER NOT NULL, payment_id VARCHAR NOT NULL, bank_card VARCHAR NOT NULL,
        reason VARCHAR NOT NULL, coded_reason VARCHAR NOT NULL, stopped VARCHAR NOT NULL,
        service VARCHAR NOT NULL, seller VARCHAR NOT NULL, visit VARCHAR NOT NULL,
        was_refused BOOLEAN NOT NULL, latest_us INTEGER NOT NULL, quote VARCHAR NOT NULL,
        purchases VARCHAR, PRIMARY KEY (number)
    """,
    "kiosk_charge": """
        sale VARCHAR NOT NULL, energy_wh INTEGER NOT NULL, time_s INTEGER NOT NULL,
        id_hash VARCHAR NOT NULL, plugged_us INTEGER NOT NULL, cable_from_us INTEGER NOT NULL,
        cable_by_us INTEGER NOT NULL, plug_in INTEGER NOT NULL,
        is_takeover_confirmed BOOLEAN NOT NULL, budget INTEGER NOT NULL,
        suspended_us INTEGER NOT NULL,
        charged_until_us INTEGER NOT NULL, stopped_us INTEGER NOT NULL, shortfall INTEGER NOT NULL,
        is_shortfall_dismissed BOOLEAN NOT NULL, mix_up_loss INTEGER NOT NULL,
        evidence VARCHAR NOT NULL, gap VARCHAR, outlet VARCHAR NOT NULL, cable_us INTEGER NOT NULL,
        PRIMARY KEY (sale)
    """,
    "kiosk_parking": """
        sale VARCHAR NOT NULL, time_s INTEGER NOT NULL, account INTEGER, stay VARCHAR NOT NULL,
        is_inside BOOLEAN NOT NULL, left_us INTEGER NOT NULL, exit_paid_us INTEGER NOT NULL,
        may_owe BOOLEAN NOT NULL, refused_us INTEGER NOT NULL, is_in_doubt BOOLEAN NOT NULL,
        is_said_left BOOLEAN NOT NULL, said_left_us INTEGER NOT NULL,
        is_ended_by_restart BOOLEAN NOT NULL, PRIMARY KEY (sale)
    """,
    "kiosk_part": """
        sale VARCHAR NOT NULL, position INTEGER NOT NULL, dialogue VARCHAR NOT NULL,
        place VARCHAR NOT NULL, own_debt INTEGER NOT NULL, is_cut_by_account BOOLEAN NOT NULL,
        unused_us INTEGER NOT NULL, ended_us INTEGER NOT NULL, paid INTEGER,
        credited_later INTEGER NOT NULL, PRIMARY KEY (sale, position)
    """,
    "kiosk_payment": """
        sale VARCHAR NOT NULL, id BLOB NOT NULL, dialogue VARCHAR NOT NULL, account BLOB NOT NULL,
        paid INTEGER NOT NULL, earned INTEGER, credited INTEGER NOT NULL, credit BLOB NOT NULL,
        PRIMARY KEY (sale, id)
    """,
    "kiosk_due_document": "sale VARCHAR NOT NULL, PRIMARY KEY (sale)",
}

_INDEXES = (
    "kiosk_sale_open ON kiosk_sale (began_us) WHERE stage != 'ended'",
    "kiosk_sale_payer ON kiosk_sale (payer, was_refused)",
    "kiosk_sale_visit ON kiosk_sale (visit)",
    "kiosk_sale_age ON kiosk_sale (was_refused, latest_us)",
    "kiosk_sale_outlet ON kiosk_sale (seller, service, ended_us)",
    "kiosk_charge_id ON kiosk_charge (id_hash) WHERE id_hash != ''",
    "kiosk_charge_cable ON kiosk_charge (outlet, cable_us)",
    "kiosk_charge_energy ON kiosk_charge (outlet, charged_until_us)",
    """kiosk_charge_shortfall ON kiosk_charge (sale)
        WHERE shortfall > 0 AND is_shortfall_dismissed = 0""",
    "kiosk_parking_inside ON kiosk_parking (stay) WHERE is_inside = 1",
    "kiosk_parking_account ON kiosk_parking (account)",
    "kiosk_part_unused ON kiosk_part (ended_us) WHERE unused_us > 0",
    "kiosk_payment_id ON kiosk_payment (id)",
)

_SALES_AT_ONCE = 500
"""So many notes are in memory. They are deleted before the next, whose rows take their space."""

_ARCHIVE_MARK = b"\xc1"

_INTEGER_MIN = -(2**63)

_NULL = msgspec.Raw(b"null")


class _Part(msgspec.Struct):
    place: str = ""
    own_debt: int = 0
    is_cut_by_account: bool = False
    unused_us: int = 0
    ended_us: int = 0
    paid: int | None = None
    credited_later: int = 0


class _Sale(msgspec.Struct):
    """A sale of any service. Each release has saved some of these fields."""

    number: str
    payer: str
    quote: msgspec.Raw
    began_us: int
    stage: Literal["reserving", "buying", "owing", "paying", "ended"] = "reserving"
    dialogue: str = ""
    place: str = ""
    energy_wh: int = 0
    time_s: int = 0
    paid: int = 0
    currency: str = ""
    rounding: int = 0
    unpaid: int = 0
    payment_id: str = ""
    bank_card: str = ""
    old_debt: int = 0
    refunded: int = 0
    reason: str = ""
    coded_reason: str = ""
    too_little: int = 0
    stopped: str = ""
    stay: str = ""
    left_us: int = 0
    may_owe: bool = False
    refused_us: int = 0
    id_hash: str = ""
    plugged_us: int = 0
    cable_from_us: int = 0
    cable_by_us: int = 0
    plug_in: int = 0
    is_takeover_confirmed: bool = False
    gap: msgspec.Raw = _NULL
    evidence: msgspec.Raw = msgspec.Raw(b"{}")
    budget: int = 0
    suspended_us: int = 0
    charged_until_us: int = 0
    is_inside: bool = False
    is_ended_by_restart: bool = False
    is_in_doubt: bool = False
    is_said_left: bool = False
    said_left_us: int = 0
    exit_paid_us: int = 0
    purchases: msgspec.Raw = _NULL
    parts: dict[str, _Part] = {}
    reserved: int | None = None
    takes_whole_balance: bool = False
    ended_us: int = 0
    stopped_us: int = 0
    shortfall: int = 0
    is_shortfall_dismissed: bool = False
    mix_up_loss: int = 0


class _Quote(msgspec.Struct):
    seller: str
    place: str
    service: str = "charge"
    stay: str = ""


class _Purchases(msgspec.Struct):
    agreements: list[str] = []


class _Terms(msgspec.Struct):
    buyer: bytes


class _Dialogue(msgspec.Struct):
    terms: _Terms | None = None
    paid: int = 0
    earned: int | None = None
    credited: int = 0
    credit: bytes = b""


class _Archive(msgspec.Struct, array_like=True):
    state: bytes


@converts("0.13.0", "note kiosk sale/")
def move_sales(file: sqlite3.Connection) -> None:
    """Replace the notes of the sales by rows. The kiosk finds their due documents by itself."""
    if not _has_sale_notes(file):
        return
    inserts = _create_tables(file, schema="main")
    chosen = f"SELECT name, value FROM note WHERE {_IS_SALE} LIMIT {_SALES_AT_ONCE}"  # noqa: S608
    while notes := file.execute(chosen).fetchall():
        file.executemany("DELETE FROM note WHERE name = ?", [(name,) for name, _ in notes])
        for _, value in notes:
            _insert_sale(file, value, inserts)
    for index in _INDEXES:
        file.execute(f"CREATE INDEX {index}")


def show_sales_in_tables(file: sqlite3.Connection) -> None:
    """Let a connection that only reads see the sales of an unconverted journal, too.

    Only commands that need the sales call this, because it copies all of them into memory.
    """
    if _has_sale_notes(file) and not file.execute("PRAGMA table_info(kiosk_sale)").fetchall():
        inserts = _create_tables(file, schema="temp")
        for (value,) in file.execute(f"SELECT value FROM note WHERE {_IS_SALE}"):  # noqa: S608
            _insert_sale(file, value, inserts)


def _has_sale_notes(file: sqlite3.Connection) -> bool:
    return bool(file.execute(f"SELECT 1 FROM note WHERE {_IS_SALE} LIMIT 1").fetchall())  # noqa: S608


def _create_tables(file: sqlite3.Connection, *, schema: str) -> dict[str, str]:
    """Create the tables, and return the statement that inserts a row into each."""
    inserts = {}
    for table, columns in _TABLES.items():
        file.execute(f"CREATE TABLE {schema}.{table} ({columns})")
        names = ", ".join(f":{each[1]}" for each in file.execute(f"PRAGMA table_info({table})"))
        inserts[table] = f"INSERT OR REPLACE INTO {table} VALUES ({names})"  # noqa: S608
    return inserts


def _insert_sale(file: sqlite3.Connection, note: bytes, inserts: dict[str, str]) -> None:
    try:
        for table, row in _rows_of(file, msgspec.json.decode(note, type=_Sale)):
            file.execute(inserts[table], row)
    except (UnicodeError, OverflowError) as error:
        raise msgspec.DecodeError(f"a sale is damaged ({error!r})") from error


def _rows_of(file: sqlite3.Connection, sale: _Sale) -> Iterator[tuple[str, Fields]]:
    """Yield a sale's rows with their tables. A row may have more values than its table needs."""
    quote = msgspec.json.decode(sale.quote, type=_Quote)
    values = _values_of(sale, quote)
    yield "kiosk_sale", values
    if quote.service != "toll":
        yield "kiosk_parking" if quote.service == "park" else "kiosk_charge", values
    for position, (dialogue, part) in enumerate(sale.parts.items()):
        key = {"sale": sale.number, "position": position, "dialogue": dialogue}
        yield "kiosk_part", key | asdict(part)

    dialogues = [sale.dialogue]
    if quote.service == "charge" and values["purchases"]:
        dialogues = msgspec.json.decode(sale.purchases, type=_Purchases).agreements
    for dialogue in dialogues if sale.stage == "ended" else ():
        for payment in _payments_of(file, dialogue):
            yield "kiosk_payment", payment | {"sale": sale.number}


def _values_of(sale: _Sale, quote: _Quote) -> Fields:
    values = asdict(sale)
    for name in ("quote", "purchases", "evidence", "gap"):
        values[name] = None if values[name] == _NULL else bytes(values[name]).decode()

    cost = sale.paid + sale.unpaid - sale.rounding
    has_result = cost or sale.energy_wh or sale.time_s or sale.refused_us
    is_entry = quote.service == "park" and sale.dialogue
    is_unrefundable = not sale.dialogue or (sale.stage == "ended" and not cost)
    return values | {
        "sale": sale.number,
        "service": quote.service,
        "seller": quote.seller,
        "outlet": f"{quote.seller}/{quote.place}",
        "visit": quote.stay or (sale.dialogue if is_entry else sale.number),
        "was_refused": sale.stage == "ended" and not has_result,
        "latest_us": max(sale.began_us, sale.ended_us, sale.left_us),
        "evidence": values["evidence"] or "{}",
        "plugged_us": max(_INTEGER_MIN, sale.plugged_us),
        "cable_by_us": max(_INTEGER_MIN, sale.cable_by_us),
        "cable_us": max(sale.began_us, sale.plugged_us),
        "account": 0 if is_unrefundable else None,  # Only the kiosk's key gives its number.
    }


def _payments_of(file: sqlite3.Connection, dialogue: str) -> list[dict[str, Any]]:
    """Return a dialogue's payments; none if it is deleted or damaged: a refund then alerts."""
    chosen = "SELECT transactions, snapshot FROM dialogue WHERE dialogue = ?"
    if (found := file.execute(chosen, (dialogue,)).fetchone()) is None:
        return []
    transactions, state = found
    try:
        if state[:1] == _ARCHIVE_MARK:
            state = msgspec.msgpack.decode(zlib.decompress(state[1:]), type=_Archive).state
        memory = msgspec.msgpack.decode(state, type=_Dialogue)
        ids = [bytes.fromhex(each) for each in json.loads(transactions)]
    except (msgspec.DecodeError, zlib.error, ValueError, TypeError):
        return []
    if memory.terms is None:
        return []
    agreement = asdict(memory) | {"dialogue": dialogue, "account": memory.terms.buyer}
    return [agreement | {"id": each} for each in ids]
