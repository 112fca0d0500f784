"""Lists all stored fields and columns, one a line.

    python -m tests.released.stored_fields        # updates stored_fields.txt
    python -m tests.released.stored_fields FILE   # records a release

A line names a field by its path, so that classes and modules can be renamed freely.
"""

import argparse
import enum
import importlib
import re
from pathlib import Path
from pkgutil import resolve_name

import msgspec
from msgspec import inspect
from sqlmodel import SQLModel

from tangleway.runtime.journal.note_kinds import declared_kinds
from tests.support.project import ROOT, sources

LIST = Path(__file__).with_suffix(".txt")

SOURCES = ("tangleway", "charger_agent", "parking_agent", "vehicle_agent", "scenarios")

DECLARES = re.compile(r"\bNoteKind\(|\btable=True\b")

VALUES = {
    "dialogue.snapshot": "tangleway.negotiation.memory:DialogueState",
    "dialogue.snapshot (archived)": "tangleway.runtime.journal.archive:DialogueArchive",
    "dialogue.snapshot (packed bill)": "tangleway.negotiation.packed_bill:_Table",
    "chunk.readings": "tangleway.negotiation:Chunk",
    "kiosk_sale.quote": "tangleway.kiosk.offers.quotes:ShownPrice",
    "kiosk_sale.purchases": "tangleway.buying.visits:VisitRecord",
    "kiosk_sale.stage": "tangleway.kiosk.sales.saved_sales:SaleStage",
    "kiosk_charge.evidence": "tangleway.negotiation.messages:CarEvidence",
    "kiosk_charge.gap": "tangleway.negotiation.messages:CableGap",
    "details of a promise to pay": "tangleway.buying.visits:VisitRecord",
    "details of a kiosk's promise": "tangleway.kiosk.sales.deferred_payments:_Promise",
    "details of a visitor's refund": "tangleway.kiosk.sales.refunds:_Refund",
    "progress (sums)": "vehicle_agent.simulated.step_sums:StepSums",
    "document's usage": "tangleway.negotiation:Usage",
    "document's taxes": "tangleway.runtime.accounts.receipt_book:IncludedTax",
    "receipt's evidence": "tangleway.negotiation.session_receipts:_Evidence",
    "key file": "tangleway.wallet.keystore:_File",
    "key file's secret": "tangleway.wallet.keystore:_Secret",
    "backup's manifest": "tangleway.operations.backups.backup_folder:BackupManifest",
    "history of backups": "tangleway.operations.backups.backup_history:BackupHistory",
    "ledger export's manifest": "tangleway.node.exports.records:Manifest",
    "ledger export's line": "tangleway.node.exports.lines:RecordLine",
    "pruned ledger": "tangleway.node.snapshots.folder:PrunedPrefix",
    "channel's evidence": "tangleway.extras.channels.evidence:Evidence",
    "trace": "tangleway.runtime.traces.files:TraceEntry",
    "run's card": "tangleway.dashboard.run_files:RunCard",
}
"""The types of the values that are encoded inside a column, a note or a file."""


def import_declarations():
    for path in sources(*SOURCES):
        if DECLARES.search(path.read_text("utf-8")):
            importlib.import_module(".".join(path.relative_to(ROOT).with_suffix("").parts))


def stored_fields():
    """Return today's lines, sorted."""
    import_declarations()
    lines = set()
    for kind in declared_kinds():
        if kind.startswith("test "):  # Tests declare those.
            continue
        name = ("driver/" if kind.of_driver else "") + kind.pattern
        lines |= set(describe(f"note {name} ({kind.encoding})", kind.value_type))
    for name, place in VALUES.items():
        lines |= set(describe(f"value {name}", resolve_name(place)))
    for table in _tables(SQLModel):
        lines |= set(_columns(table))
    return sorted(lines)


def describe(name, value_type):
    """Yield the lines of a type."""
    yield from _lines(f"{name} $", inspect.type_info(value_type), inside=())


def _lines(path, info, *, inside, remark=""):
    """Yield a line for each alternative of a type, so that allowing more only adds lines."""
    match info:
        case inspect.Metadata():
            yield from _lines(path, info.type, inside=inside, remark=remark)
        case inspect.UnionType():
            for each in info.types:
                yield from _lines(path, each, inside=inside, remark=remark)
        case inspect.EnumType():
            yield from (f"{path}: {each.value!r}{remark}" for each in info.cls)
        case inspect.LiteralType():
            yield from (f"{path}: {each!r}{remark}" for each in info.values)
        case _ if hasattr(info, "fields"):
            tag = getattr(info, "tag", None)
            path += "" if tag is None else f"<{info.tag_field}={tag}>"
            is_array = getattr(info, "array_like", isinstance(info, inspect.NamedTupleType))
            yield f"{path}: {'array' if is_array else 'object'}{remark}"
            for index, field in enumerate(() if info.cls in inside else info.fields):
                name = f"[{index}={field.encode_name}]" if is_array else f".{field.encode_name}"
                within = (*inside, info.cls)
                yield from _lines(path + name, field.type, inside=within, remark=_default(field))
        case _:
            kind = type(info).__name__.removesuffix("Type").lower()
            yield f"{path}: {'list' if hasattr(info, 'item_type') else kind}{remark}"
            for name, inner in _items(info):
                yield from _lines(path + name, inner, inside=inside)


def _items(info):
    if isinstance(info, inspect.DictType):
        return [("{key}", info.key_type), ("{}", info.value_type)]
    if isinstance(info, inspect.TupleType):
        return [(f"[{index}]", each) for index, each in enumerate(info.item_types)]
    return [("[]", info.item_type)] if hasattr(info, "item_type") else []


def _default(field):
    """Describe a field's default, which gives data without the field its meaning."""
    if field.required:
        return ", required"
    default = field.default.value if isinstance(field.default, enum.Enum) else field.default
    is_plain = default is not msgspec.NODEFAULT and isinstance(default, int | float | str | None)
    return f", default {default!r}" if is_plain else ""


def _tables(model):
    for each in model.__subclasses__():
        if hasattr(each, "__table__") and not each.__module__.startswith("tests"):
            yield each.__table__
        yield from _tables(each)


def _columns(table):
    """Yield a line for each column. Several files have tables of one name, so the key is added."""
    key = ", ".join(column.name for column in table.primary_key)
    for column in table.columns:
        kind = type(getattr(column.type, "impl_instance", column.type)).__name__.lower()
        remark = "" if column.nullable else ", not null"
        yield f"table {table.name} ({key}) {column.name}: {kind}{remark}"
        for value in getattr(column.type, "enums", ()):
            yield f"table {table.name} ({key}) {column.name}: {value!r}"


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description="List all stored fields and columns.")
    parser.add_argument("file", nargs="?", type=Path, default=LIST)
    parser.parse_args().file.write_text("\n".join(stored_fields()) + "\n", "utf-8")
