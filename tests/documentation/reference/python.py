"""The page on the names of `import tangleway`."""

import inspect
import re
from dataclasses import fields, is_dataclass
from operator import attrgetter
from typing import Any

import ledger_core
import tangleway
from tests.documentation.reference.texts import SECTION, about, field_texts, page, prose, table
from tests.support.manual_pages import COLUMNS_MAX

INTRODUCTION = """# Python

The names of `import tangleway`. [Scripts](../start/scripts.md) shows them at work.
"""

ENTRY = re.compile(r"^    (\w+): (.*(?:\n     .*)*)", re.MULTILINE)
"""An argument or an error in a docstring."""

HEADS = {"Args": ("argument", "meaning"), "Raises": ("error", "when")}

INNER_MEMBERS = (
    "change_at(",
    "dashboard_model(",
    "outcome(",
    "plan(",
    "recording_trouble",
    "run_slice(",
    "seconds(",
    "watch(",
)
"""The members of a town that only the command line and the dashboard use."""

LEDGER_NAMES = """
    KeyPair KeyPair.generate KeyPair.from_seed KeyPair.public_key
    parse_amount format_amount format_price
    genesis transfer hold settle release reclaim Kind parse_records id_of_record record_ids
    Ledger Ledger.apply Ledger.balance Ledger.next_sequence Ledger.hold Ledger.position
    Ledger.genesis_id Ledger.size Verdict engine_in_use InputError InclusionError
    Frontier Frontier.append Frontier.root inclusion_proof verify_inclusion
"""
"""The names that the guide to `ledger_core` and the examples use."""


def python() -> str:
    """Return the page."""
    things = dict.fromkeys(getattr(tangleway, name) for name in dir(tangleway))
    return page(
        INTRODUCTION,
        "## Functions",
        *(_function(each) for each in things if inspect.isfunction(each)),
        "## Classes",
        *(_class(each) for each in things if inspect.isclass(each)),
        "## `ledger_core`",
        "[The guide](../concepts/ledger-core.md) explains these names, and `help()` has details.",
        table(("name", "meaning"), map(_ledger_row, LEDGER_NAMES.split())),
    )


def _ledger_row(name: str) -> tuple[str, str]:
    thing = attrgetter(name)(ledger_core)
    if inspect.isroutine(thing):
        arguments = inspect.signature(thing).parameters.values()
        bare = [each.replace(annotation=each.empty) for each in arguments if each.name != "self"]
        name += str(inspect.Signature(bare)).replace(repr(bytes(32)), "bytes(32)")
    return f"`{name}`", inspect.getdoc(thing).splitlines()[0]


def _short(annotation: object) -> str:
    """Return a type without the names of its modules."""
    return re.sub(r"\b(?:[a-z_]+\.)+(?=\w)", "", inspect.formatannotation(annotation))


def _function(function: Any) -> str:
    signature = inspect.signature(function)
    arguments = [
        re.sub(r"\b(?:[a-z_]+\.)+(?=[A-Z])", "", str(each))
        for each in signature.parameters.values()
    ]
    kinds = [each.kind for each in signature.parameters.values()]
    if inspect.Parameter.KEYWORD_ONLY in kinds:
        arguments.insert(kinds.index(inspect.Parameter.KEYWORD_ONLY), "*")
    head = f"{'async ' * inspect.iscoroutinefunction(function)}def {function.__name__}("
    tail = f") -> {_short(signature.return_annotation)}"
    if len(source := head + ", ".join(arguments) + tail) > COLUMNS_MAX:
        source = "\n".join([head, *(f"    {each}," for each in arguments), tail])

    _, *sections = SECTION.split(inspect.getdoc(function) or "")
    tables = (
        table(HEADS[name], ((f"`{key}`", text) for key, text in ENTRY.findall(body)))
        if name in HEADS
        else prose(f"{name}: {body}")
        for name, body in zip(sections[::2], sections[1::2], strict=True)
    )
    title = f"### `{function.__name__}`"
    return page(title, f"```python\n{source}\n```", prose(about(function)), *tables)


def _class(cls: type) -> str:
    texts = field_texts(cls)
    types = (
        {each.name: each.type for each in fields(cls)}
        if is_dataclass(cls)
        else inspect.get_annotations(cls)
    )
    rows = [(name, _short(types.get(name, int)), text) for name, text in texts.items()]
    for name, member in vars(cls).items():
        function = getattr(member, "fget", getattr(member, "func", member))
        if inspect.isfunction(function):
            signature = inspect.signature(function)
            call = f"({', '.join(list(signature.parameters)[1:])})" * (function is member)
            rows.append((name + call, _short(signature.return_annotation), about(function)))
    public = (
        (f"`{name}`", " or ".join(f"`{each}`" for each in kind.split(" | ")), text)
        for name, kind, text in rows
        if not name.startswith(("_", *INNER_MEMBERS))
    )
    return page(
        f"### `{cls.__name__}`", prose(about(cls)), table(("name", "type", "meaning"), public)
    )
