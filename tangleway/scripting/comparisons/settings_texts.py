"""Lists a scenario's settings as they were written, so that two cases can be compared."""

from collections.abc import Iterator, Mapping, Sequence
from hashlib import blake2b

from tangleway.scripting.scenario_tables import as_in_file

ITEMS_MAX = 100
"""A longer list, such as a map's roads, counts as one setting."""

TEXT_LENGTH_MAX = 120


def settings_texts(scenario: Mapping[str, object]) -> dict[str, str]:
    """Return each value of a scenario's table by its path, such as `charger mill: price`."""
    table = {key: it for key, it in scenario.items() if key not in {"title", "about", "seed"}}
    return dict(
        _texts(as_in_file(table, lambda it: getattr(it, "__name__", type(it).__name__)), "")
    )


def _texts(value: object, path: str) -> Iterator[tuple[str, str]]:
    if isinstance(value, Mapping):
        for key, inner in value.items():
            yield from _texts(inner, f"{path}{key}: ")
    elif isinstance(value, list | tuple) and _has_few_tables(value):
        for number, table in enumerate(value, start=1):
            yield from _texts(table, f"{path.removesuffix(': ')} {table.get('name', number)}: ")
    else:
        yield path.removesuffix(": "), _value_text(value)


def _has_few_tables(values: Sequence[object]) -> bool:
    return 0 < len(values) <= ITEMS_MAX and all(isinstance(each, Mapping) for each in values)


def _value_text(value: object) -> str:
    text = str(value)
    if len(text) <= TEXT_LENGTH_MAX:
        return text
    mark = blake2b(text.encode(errors="replace"), digest_size=2).hexdigest()
    start = f"{len(value):,} values" if isinstance(value, list | tuple) else text[:TEXT_LENGTH_MAX]
    return f"{start} (checksum {mark})"
