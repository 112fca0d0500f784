"""The sizes beyond which a study is refused at once. `docs/reference/limits.md` lists them."""

from collections.abc import Iterator
from contextlib import contextmanager

from ledger_core import InputError

TABLE_ROWS_MAX = 20_000_000
"""A row takes about a kilobyte while it is replayed."""

ITERATOR_ROWS_MAX = 2_000_000
"""An iterator with more rows is taken for endless."""

NESTING_MIN = 200
"""So many levels of dicts and lists always work. The limit is that of Python's recursion."""

OUTLETS_MAX = 256
"""As many as a charging site can have."""

PLANNED_YEARS_MAX = 20
"""When a simulated car's itinerary may end. Even an idle year takes most of a minute."""


@contextmanager
def refusing_excess(what: str) -> Iterator[None]:
    """Raise an `InputError` if the input that a block reads is too deep or too large."""
    try:
        yield
    except RecursionError:
        raise InputError(
            f"{what} is nested too deeply, or contains itself: use at most {NESTING_MIN} levels"
        ) from None
    except MemoryError:
        raise InputError(f"{what} does not fit into the memory: split it") from None
