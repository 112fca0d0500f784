"""The page on the JSON that commands print."""

import inspect
from typing import Any, get_args, get_origin

from scenarios.checks.result import RunResult
from tangleway.dashboard.observed import Observation
from tangleway.dashboard.status_document import Status
from tests.documentation.reference.texts import code, field_texts, page, summary, table

INTRODUCTION = """# JSON output

The documents that scripts read most. New versions may add fields, but never rename or remove one.
Amounts are integers in base units, of which 1,000,000 are one token. Ids are hexadecimal.
"""

RUN = """## Run

`tangleway run SCENARIO --json FILE` writes a document `tangleway.run/1`.
"""

STATUS = """## Status

`tangleway status --json` listens for a moment, and prints a document `tangleway.status/1`. `paid`,
`earned` and `sessions` cover only what it has received in that time.
"""

EVENTS = """## Events

`tangleway watch --jsonl` prints a line for each event, with its `type`, and with the time at which
it was received as `at_us`. It prints `source.beat` only if `--type` asks for it.
"""


def documents() -> str:
    """Return the page."""
    events = (
        (f"`{each.__struct_config__.tag}`", summary(each), code(_names(each)))
        for each in get_args(Observation)
    )
    return page(
        INTRODUCTION,
        RUN,
        _document(RunResult),
        STATUS,
        _document(Status),
        EVENTS,
        table(("type", "meaning", "fields"), events),
    )


def _document(shape: type) -> str:
    texts = field_texts(shape)
    types = inspect.get_annotations(shape, eval_str=True)
    rows = ((f"`{name}`", texts[name], code(_names(kind))) for name, kind in types.items())
    return table(("key", "holds", "fields"), rows)


def _names(annotation: Any) -> tuple[str, ...]:
    """Return the names of the fields that a value of some type has itself."""
    if isinstance(annotation, type) and get_origin(annotation) is None:
        if hasattr(annotation, "__struct_fields__") or hasattr(annotation, "__dataclass_fields__"):
            return tuple(annotation.__annotations__)
        return ()
    return next((names for each in get_args(annotation) if (names := _names(each))), ())
