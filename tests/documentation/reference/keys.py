"""Describes the keys of a settings class as its TOML file has them."""

import datetime as dt
import json
import math
import re
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field
from enum import Enum
from typing import Any, Literal, get_args, get_origin

import msgspec
from msgspec.structs import FieldInfo, fields

from ledger_core import SUPPLY_MAX
from tangleway.settings.quantities import Unit, unit_of
from tangleway.settings.shapes import bare, is_path, items_of, options, structs_of, values_of
from tests.documentation.reference.texts import (
    about,
    code,
    field_texts,
    page,
    prose,
    summary,
    table,
)
from tests.support.manual_pages import anchor

Shape = type[msgspec.Struct]

WORDS = {
    bool: "boolean",
    int: "integer",
    float: "number",
    str: "text",
    dict: "table",
    dt.date: "date",
    dt.time: "time of day",
}

MULTIPLES = {
    "power": {"kW": 1_000, "W": 1},
    "energy": {"kWh": 1_000, "Wh": 1},
    "time": {"d": 86_400, "h": 3_600, "min": 60, "s": 1},
}

ENDLESS = {"money": SUPPLY_MAX, "time": 1e12}
"""Defaults from which there is no limit in practice."""

LEFT_OUT = "If it is left out"
"""The words of a docstring that name a default which the class itself does not have."""

UNIT = re.compile(r"\s*\[([^\]]+)\]$")
"""The unit at the end of a docstring."""


@dataclass
class Keys:
    """Writes the sections of a page. A table that several keys have is described once."""

    links: dict[Shape, str] = field(default_factory=dict)
    """Where each table is described."""
    places: dict[str, str] = field(default_factory=dict)
    """The same by key, for tables that are checked later than their file."""

    def section(
        self,
        title: str,
        shape: Shape,
        *,
        path: str = "",
        of: str = "",
        text: str | None = None,
        skip: Collection[str] = (),
    ) -> str:
        """Return a heading with the keys of a class, and a section for each table in it.

        Args:
            title: The heading's line.
            path: The table's dotted name, unless it is the whole file.
            of: Words after the name of each inner table, which make its heading unique.
            text: What stands before the keys; by default the class's docstring.
            skip: Keys that are described elsewhere.
        """
        self.links.setdefault(shape, f"#{anchor(title)}")
        texts = key_texts(shape)
        keys = [key for key in fields(shape) if key.name not in skip]
        inner = []
        for key in keys:
            for each, name, written in _tables(key.type, f"{path}.{key.encode_name}".lstrip(".")):
                if each not in self.links:
                    heading = f"### {written}{of}"
                    self.links[each] = f"#{anchor(heading)}"
                    inner.append((heading, each, name))

        rows = [self._row(key, texts.get(key.name) or _about_type(key)) for key in keys]
        return page(
            title,
            prose(about(shape) if text is None else text),
            table(("key", "value", "default", "meaning"), rows),
            *(self.section(heading, each, path=name, of=of) for heading, each, name in inner),
        )

    def _row(self, key: FieldInfo, text: str) -> tuple[str, ...]:
        unit, named = unit_of(key.name, key.type), UNIT.search(text)
        value = unit.what if unit else self._value(key.type)
        if value == "table" and key.name in self.places:
            value = f"[table]({self.places[key.name]})"
        elif named and named[1] == "real s" and unit:
            value = "real time"
        elif named and not unit and "money" not in value:
            value += f" ({named[1]})"
        return f"`{key.encode_name}`", value, _default(key, unit, text), _in_toml(text)

    def _value(self, annotation: Any) -> str:
        """Return in words what may be written."""
        allowed = [
            each for each in options(annotation) if each not in (type(None), msgspec.UnsetType)
        ]
        kind = bare(allowed[0])
        if len(allowed) > 1:
            return " or ".join(dict.fromkeys(map(self._value, allowed)))
        if is_path(annotation):
            return "path"
        if unit := unit_of("", annotation):
            return unit.what
        if kind in self.links:
            return f"[{kind.__struct_config__.tag or 'table'}]({self.links[kind]})"
        if (item := items_of(kind)) is not None:
            return f"list: {self._value(item)}"
        if (item := values_of(kind)) is not None:
            return "table" if item in (object, Any) else f"by name: {self._value(item)}"
        if get_origin(kind) is tuple:
            return f"pair: {self._value(get_args(kind)[0])}"
        if get_origin(kind) is Literal:
            return code(map(toml, get_args(kind)))
        return code(map(toml, kind)) if issubclass(kind, Enum) else WORDS[kind]


def key_texts(shape: Shape) -> dict[str, str]:
    """Return the docstrings of a table's keys; a scenario's agent has its program's too."""
    return field_texts(getattr(shape, "settings_type", shape)) | field_texts(shape)


def _in_toml(text: str) -> str:
    """Return a key's docstring without its unit. What is None in Python is unset in a file."""
    text = re.sub(r"(?<=\.\s)None\b", "Unset", UNIT.sub("", text))
    return re.sub(r"\bNone\b", "unset", text)


def _tables(annotation: Any, name: str) -> Iterator[tuple[Shape, str, str]]:
    """Yield the tables that a key may hold, each with its dotted name and its header."""
    item, value = items_of(annotation), values_of(annotation)
    name += ".NAME" if value else ""
    for each in structs_of(item or value or annotation):
        config = each.__struct_config__
        tag = f", {config.tag_field} `{config.tag}`" if config.tag else ""
        yield each, name, (f"`[[{name}]]`" if item else f"`[{name}]`") + tag


def _about_type(key: FieldInfo) -> str:
    """Return what a key's type says about itself: the summary of its table, or its description."""
    for shape, _, _ in _tables(key.type, ""):
        return summary(getattr(shape, "settings_type", shape))
    return "".join(getattr(mark, "description", None) or "" for mark in get_args(key.type)[1:])


def _default(key: FieldInfo, unit: Unit | None, text: str) -> str:
    if key.required:
        return "see right" if LEFT_OUT in text else "required"
    value = key.default_factory() if key.default is msgspec.NODEFAULT else key.default
    if isinstance(value, msgspec.Struct) or value in (
        None,
        msgspec.UNSET,
        "",
        (),
        [],
        {},
        dt.date.min,
        dt.date.max,
    ):
        return ""
    if isinstance(value, int | float) and value >= ENDLESS.get(unit and unit.what, math.inf):
        return "no limit"
    return f"`{written_quantity(value, unit) if unit and value else toml(value)}`"


def written_quantity(value: float, unit: Unit) -> str:
    """Return a quantity as people write it, such as `"22 kW"`."""
    if unit.what == "money":
        units, _, decimals = f"{value / 1e6:.6f}".partition(".")
        return f'"{units}.{decimals.rstrip("0"):0<2}"'
    name, size = next((n, s) for n, s in MULTIPLES[unit.what].items() if s == 1 or value % s == 0)
    return f'"{value / size:.12g} {name}"'


def toml(value: object) -> str:
    """Return a value as TOML writes it."""
    match value := msgspec.to_builtins(value):
        case list() | tuple():
            return f"[{', '.join(map(toml, value))}]"
        case dict():
            return (
                f"{{ {', '.join(f'{k} = {toml(v)}' for k, v in value.items() if v is not None)} }}"
            )
        case int() | float() if not isinstance(value, bool):
            number = int(value) if value == int(value) else value
            return f"{number:_}" if number >= 10_000 else str(number)
    return json.dumps(value, ensure_ascii=False)
