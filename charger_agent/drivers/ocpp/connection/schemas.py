"""Checks payloads against the schemas of the library `ocpp`.

The library can also check them, but names some faults differently from the specification, and
accepts some invalid dates.
"""

import copy
import json
from collections.abc import Mapping
from decimal import Decimal
from functools import cache
from importlib.resources import files
from typing import Any

from jsonschema import Draft4Validator, Draft6Validator, FormatChecker
from jsonschema.exceptions import ValidationError
from jsonschema.protocols import Validator

from charger_agent.drivers.ocpp.connection.dialects import Dialect, Fault
from charger_agent.drivers.ocpp.connection.payloads import parse_time
from charger_agent.errors import CallRefusedError

DEPTH_MAX = 32
"""The deepest nesting of a payload; the deepest schema has seven levels."""

FAULTS = {
    "additionalProperties": Fault.MALFORMED,
    "type": Fault.TYPE,
    "required": Fault.MISSING,
    "minItems": Fault.MISSING,
    "maxItems": Fault.MISSING,
}
"""The fault to report for each schema keyword that a message violates. For all other keywords, the
fault is "invalid value"."""

ORDER = (Fault.MALFORMED, Fault.TYPE, Fault.MISSING, Fault.VALUE)
"""The priority of faults: if a message has several, the first of these is reported, so that the
answer is always the same."""

FAULTS_MAX = 100
"""Maximum number of faults in a message whose valid part is still used; with more, the message is
dropped."""

_FORMATS = FormatChecker(formats=())


def _is_time(value: object) -> bool:
    """Return whether a text is a time. Other types pass, since the schema itself refuses them."""
    return not isinstance(value, str) or parse_time(value) is not None


_FORMATS.checks("date-time")(_is_time)


def check_request(dialect: Dialect, action: str, payload: Mapping[str, Any]) -> None:
    """Check a request.

    Args:
        dialect: The version.
        action: One of its actions.
        payload: The data, with fractions as `Decimal`.

    Raises:
        CallRefusedError: The payload does not fit the action.
    """
    _check(_validator(dialect.folder, action + dialect.request_suffix), payload)


def check_response(dialect: Dialect, action: str, payload: Mapping[str, Any]) -> None:
    """Check an answer; only its outer fields are required.

    Args:
        dialect: The version.
        action: One of its actions.
        payload: The data, with fractions as `Decimal`.

    Raises:
        CallRefusedError: The payload is not an answer to the action.
    """
    _check(_validator(dialect.folder, action + "Response"), payload, depth=1)


def schema_of(dialect: Dialect, action: str, *, is_answer: bool = False) -> Mapping[str, Any]:
    """Return the schema of a request or answer.

    Args:
        dialect: The version.
        action: One of its actions.
        is_answer: Whether to return the answer's schema.
    """
    suffix = "Response" if is_answer else dialect.request_suffix
    schema = _validator(dialect.folder, action + suffix).schema
    assert isinstance(schema, dict), "a schema of a message is an object"
    return schema


def known_fields(dialect: Dialect, action: str) -> frozenset[str]:
    """Return the fields that a request of an action may have."""
    return frozenset(schema_of(dialect, action).get("properties", {}))


def without_empty(dialect: Dialect, action: str, payload: Mapping[str, Any]) -> dict[str, Any]:
    """Return a request without its empty optional fields, which many stations add.

    Args:
        dialect: The version.
        action: One of its actions.
        payload: The request.
    """
    needed = schema_of(dialect, action).get("required", ())
    return {key: each for key, each in payload.items() if each is not None or key in needed}


def valid_part(dialect: Dialect, action: str, payload: Mapping[str, Any]) -> dict[str, Any] | None:
    """Return the valid part of a request that does not fit its schema, for sending it on.

    Invalid parts are removed; in a list the whole entry is removed, since its remainder would mean
    something else.

    Args:
        dialect: The version.
        action: One of its actions.
        payload: The request, as read by `read_as_meant`.

    Returns:
        The request, or None if nothing valid is left.
    """
    validator = _validator(dialect.folder, action + dialect.request_suffix)
    request = copy.deepcopy(dict(payload))
    for _ in range(FAULTS_MAX):
        error = next(iter(validator.iter_errors(request)), None)
        if error is None:
            return request

        path = _path_to_remove(error)
        if not path:
            return None
        parent: Any = request
        for step in path[:-1]:
            parent = parent[step]
        del parent[path[-1]]
    return None


def _path_to_remove(error: ValidationError) -> list[str | int]:
    """Return the path of the innermost list entry around an error, or else of its own field."""
    path = list(error.absolute_path)
    index_places = [place for place, step in enumerate(path) if isinstance(step, int)]
    return path[: index_places[-1] + 1] if index_places else path


def _check(validator: Validator, payload: Mapping[str, Any], *, depth: int = DEPTH_MAX) -> None:
    errors = [each for each in validator.iter_errors(payload) if len(each.absolute_path) <= depth]
    if not errors:
        return
    worst = min(
        errors, key=lambda error: (ORDER.index(_fault_of(error)), list(map(str, error.path)))
    )
    raise CallRefusedError(_describe(worst), fault=_fault_of(worst))


def _fault_of(error: ValidationError) -> Fault:
    return FAULTS.get(str(error.validator), Fault.VALUE)


def _describe(error: ValidationError) -> str:
    """Describe a validation error and its place. Omit the values, which may be long or secret."""
    place = ".".join(str(each) for each in error.absolute_path) or "payload"
    match error.validator:
        case "required":
            missing = [name for name in error.validator_value if name not in error.instance]
            return f"{place} lacks {', '.join(missing)}"
        case "additionalProperties":
            known = error.schema.get("properties", {}) if isinstance(error.schema, dict) else {}
            return f"{place} has unknown fields; allowed are {', '.join(known)}"
        case keyword:
            return f"{place} breaks {keyword} {str(error.validator_value)[:100]}"


@cache
def _validator(folder: str, name: str) -> Validator:
    text = files("ocpp").joinpath(folder, "schemas", f"{name}.json").read_text("utf-8-sig")
    schema = json.loads(text, parse_float=Decimal)
    kind = Draft6Validator if "draft-06" in schema.get("$schema", "") else Draft4Validator
    return kind(schema, format_checker=_FORMATS)
