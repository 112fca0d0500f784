"""The pages on the protocol's messages and on the ledger's verdicts."""

import ast
import inspect
import re
from collections.abc import Iterable
from enum import Enum
from itertools import pairwise
from typing import get_args

import msgspec
from msgspec import inspect as shapes

from ledger_core import Verdict
from tangleway.negotiation import Body, DialogueEnd, Message, State, endings, messages as wire
from tangleway.negotiation.messages import ReasonDetail
from tangleway.negotiation.received_reasons import OF_SELLERS
from tests.documentation.reference.texts import about, code, field_texts, page, prose, table
from tests.support.dialogues.memories import ENDS

WORDS = {
    shapes.BoolType: "boolean",
    shapes.IntType: "integer",
    shapes.StrType: "text",
    shapes.BytesType: "bytes",
    shapes.NoneType: "nil",
}

MESSAGES = """For programmers of buyers and sellers: all that [the protocol](../formats/protocol.md)
sends. A message is a MessagePack map with its name as `performative`. Fields stand in the order of
the wire. One with a default may be missing, and one marked "omitted" is left out if unused."""

SENTENCES = """An unknown `ending` counts as `other`. Without one, these exact reasons have a
meaning:"""

CAUSES = """A `cause` only lets a buyer word the reason for its user. An unknown one counts as
none."""

VERDICTS = """For anybody whose payment was refused, and for programmers. Each transaction gets the
first verdict that fits by the rules of [the ledger](../formats/ledger.md#verdicts). On the wire it
is one byte. The last four come from the node."""


def meanings(members: Iterable[Enum]) -> list[tuple[Enum, str]]:
    """Return members of one enumeration, each with its docstring."""
    members = list(members)
    [cls] = ast.parse(inspect.getsource(type(members[0]))).body
    assert isinstance(cls, ast.ClassDef)
    texts = {
        ast.unparse(member.targets[0]): ast.literal_eval(text.value)
        for member, text in pairwise(cls.body)
        if isinstance(member, ast.Assign) and isinstance(text, ast.Expr)
    }
    return [(each, texts.get(each.name, "")) for each in members]


def _codes(head: str, members: Iterable[Enum]) -> str:
    return table((head, "meaning"), ((f"`{each}`", text) for each, text in meanings(members)))


def _type(shape: shapes.Type, parts: list[type[msgspec.Struct]]) -> str:
    """Return a type in words, and add the maps that it names to `parts`."""
    match shape:
        case shapes.Metadata():
            return _type(shape.type, parts)
        case shapes.UnionType():
            return " or ".join(_type(each, parts) for each in shape.types)
        case shapes.VarTupleType():
            return f"array of {_type(shape.item_type, parts)}"
        case shapes.TupleType():
            return f"[{', '.join(_type(each, parts) for each in shape.item_types)}]"
        case shapes.EnumType():
            return code(shape.cls)
        case shapes.StructType():
            if shape.cls not in parts:
                parts.append(shape.cls)
            return f"[{shape.cls.__name__}](#{shape.cls.__name__.lower()})"
    return WORDS[type(shape)]


def _default(field: msgspec.structs.FieldInfo) -> str:
    if field.default is msgspec.UNSET:
        return "omitted"
    if field.required:
        return ""
    return {"None": "nil", "b''": "empty", "''": "empty"}.get(
        repr(field.default), str(field.default).lower()
    )


def _section(title: str, struct: type[msgspec.Struct], parts: list[type[msgspec.Struct]]) -> str:
    """Return the fields of a message, or of a map in one."""
    texts = field_texts(struct)
    rows = (
        (
            f"`{field.encode_name}`",
            _type(shapes.type_info(field.type), parts),
            _default(field),
            re.sub(r"\bNone\b", "Nil", texts.get(field.name, "")),
        )
        for field in msgspec.structs.fields(struct)
    )
    head = ("field", "type", "default", "meaning")
    return page(f"### {title}", prose(about(struct)), table(head, rows))


def messages() -> str:
    """Return the page with all messages, their parts, codes and states."""
    parts: list[type[msgspec.Struct]] = []
    kinds: tuple[type[Message], ...] = get_args(Body)
    bodies = [_section(f"`{each.__struct_config__.tag}`", each, parts) for each in kinds]
    maps = [_section(each.__name__, each, parts) for each in parts]  # `parts` grows meanwhile.
    sent = {*OF_SELLERS, endings.Ending.OTHER}
    return page(
        "# Messages",
        prose(MESSAGES),
        "## Performatives",
        *bodies,
        "## Parts of messages",
        *maps,
        "## Codes",
        _codes("`why` (`StopReason`)", wire.StopReason),
        _codes("`ending` (`Ending`)", (each for each in endings.Ending if each in sent)),
        prose(SENTENCES),
        table(("`ending`", "`reason`"), ((f"`{e}`", t) for t, e in endings.BY_OPENING.items())),
        prose(CAUSES),
        _codes("`cause` (`Cause`)", wire.Cause),
        _codes("`detail` (`ReasonDetail`)", ReasonDetail),
        "## States in journals and exports",
        _codes("state", (each for each in State if each not in ENDS)),
        _codes("end", DialogueEnd),
    )


def verdicts() -> str:
    """Return the page with all verdicts of the ledger."""
    rows = ((f"`{each.name}`", str(each.value), text) for each, text in meanings(Verdict))
    return page("# Verdicts", prose(VERDICTS), table(("verdict", "number", "meaning"), rows))
