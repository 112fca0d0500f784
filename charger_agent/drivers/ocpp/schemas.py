"""Checks the payloads of messages, and reads those that do not fit their schema.

The schemas of the library `ocpp` define what a payload may contain. The library can also check it,
but names some faults differently from the specification, and accepts some invalid dates. Messages
about transactions are answered whatever the check says: a station that gets an error instead
repeats the message, or drops it, and then the delivered energy is not paid (1.6, 4.7 to 4.10;
2.0.1, E04). So for these messages a field without a value counts as missing, a number written as
text is a number, a single value is a list of one, and an unknown word is kept for other code to
interpret. Each such deviation is logged, so that somebody can tell the manufacturer. Answers to the
agent are read in the same way.
"""

import copy
import json
from collections.abc import Mapping
from decimal import Decimal, InvalidOperation
from functools import cache
from importlib.resources import files
from typing import Any, NamedTuple

from jsonschema import Draft4Validator, Draft6Validator, FormatChecker
from jsonschema.exceptions import ValidationError
from jsonschema.protocols import Validator

from charger_agent.drivers.ocpp.frames import (
    DEPTH_MAX,
    Dialect,
    Fault,
    Payload,
    is_exact,
    parse_time,
)
from charger_agent.drivers.ocpp.id_tokens import masked
from charger_agent.errors import CallRefusedError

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


# --- tolerant reading of messages about transactions


VALUE_LENGTH_MAX = 60
"""Maximum length of an invalid value in the log; the rest is cut off. [characters]"""

CARD_FIELDS = ("idtag", "idtoken")
"""Parts of the names of all fields with the id of a card or car, in lower case."""

Schema = Mapping[str, Any]


class SchemaDeviation(NamedTuple):
    field: str
    """The field's path without list indexes, so that each kind of deviation is logged only once."""
    value: str
    """The value; masked if it contains the id of a card or car."""
    reason: str
    """The field's fault, and how the field was read."""


class _Missing:
    """Stands for a field without a value."""


MISSING = _Missing()


def read_as_meant(
    dialect: Dialect, action: str, payload: Payload, *, is_answer: bool = False
) -> tuple[Payload, tuple[SchemaDeviation, ...]]:
    """Return a message converted to the types in its schema, and how it deviates from the schema.

    Args:
        dialect: The version.
        action: One of its actions.
        payload: The data, as it arrived.
        is_answer: Whether the message is an answer to the agent.

    Returns:
        A payload whose fields have the types in the schema; any of them may be missing, and any
        word may be one that the schema does not contain.
    """
    schema = schema_of(dialect, action, is_answer=is_answer)
    reader = _Reader(schema.get("definitions", {}), truncates=is_answer)
    converted = reader.read(schema, payload, "")
    fields = converted if isinstance(converted, dict) else {}
    return fields, tuple(dict.fromkeys(reader.deviations))


class _Reader:
    """Converts a message to the types in its schema, and collects the deviations."""

    def __init__(self, definitions: Schema, *, truncates: bool) -> None:
        self._definitions = definitions
        self._truncates = truncates
        self.deviations: list[SchemaDeviation] = []

    def read(self, schema: Schema, value: Any, field: str) -> Any:  # noqa: ANN401 (JSON)
        """Convert a value to the type in its schema; return `MISSING` if that is impossible."""
        if "$ref" in schema:
            schema = self._definitions[schema["$ref"].rsplit("/", 1)[-1]]
        if value is None:
            return self._store_deviation(field, value, "it is empty, and ignored")
        match schema.get("type"):
            case "object":
                return self._read_object(schema, value, field)
            case "array":
                return self._read_list(schema, value, field)
            case "string":
                return self._read_string(schema, value, field)
            case "integer" | "number" as kind:
                return self._read_number(value, field, is_whole=kind == "integer")
            case "boolean":
                return self._read_boolean(value, field)
        return value

    def _read_object(self, schema: Schema, value: Any, field: str) -> Any:  # noqa: ANN401 (JSON)
        if isinstance(value, list) and len(value) == 1:
            self._store_deviation(field, value, "it is a list with one entry, which is used")
            value = value[0]
        if not isinstance(value, dict):
            return self._store_deviation(field, value, "it is not an object, and ignored")

        names = {name.casefold(): name for name in schema.get("properties", {})}
        members: Payload = {}
        for key, member in value.items():
            path = f"{field}.{key}" if field else key
            name = names.get(key.casefold())
            if name is None:
                # Its value may be a card's id.
                self._store_deviation(path, None, "OCPP has no such field; it is ignored")
                continue
            converted = self.read(schema["properties"][name], member, path)
            if converted is not MISSING:
                members[name] = converted
        return members

    def _read_list(self, schema: Schema, value: Any, field: str) -> list[Any]:  # noqa: ANN401 (JSON)
        if not isinstance(value, list):
            self._store_deviation(field, value, "it is not a list, and used as its only entry")
            value = [value]
        entries = [self.read(schema.get("items", {}), entry, field) for entry in value]
        return [entry for entry in entries if entry is not MISSING]

    def _read_string(self, schema: Schema, value: Any, field: str) -> Any:  # noqa: ANN401 (JSON)
        if isinstance(value, dict | list):
            return self._store_deviation(field, value, "it is not a text, and ignored")
        if not isinstance(value, str):
            self._store_deviation(field, value, "it is not a text, and converted to one")
            value = str(value)

        allowed = {word.casefold(): word for word in schema.get("enum", ())}
        if allowed and value not in allowed.values():
            self._store_deviation(field, value, "it is not one of OCPP's values")
            return allowed.get(value.strip().casefold(), value)
        if len(value) > schema.get("maxLength", len(value)):
            self._store_deviation(
                field, value, f"it has more than {schema['maxLength']} characters"
            )
            return value[: schema["maxLength"]] if self._truncates else value
        return value

    def _read_number(self, value: Any, field: str, *, is_whole: bool) -> Any:  # noqa: ANN401 (JSON)
        if isinstance(value, bool | dict | list):
            return self._store_deviation(field, value, "it is not a number, and ignored")
        if isinstance(value, str):
            self._store_deviation(field, value, "it is a text instead of a number")
        try:
            number = Decimal(str(value).strip())
        except (InvalidOperation, ValueError):
            return self._store_deviation(field, value, "it is not a number, and ignored")
        if not is_exact(number):
            return self._store_deviation(field, value, "it is an impossible number, and ignored")
        whole = int(number)
        if is_whole and number != whole:
            self._store_deviation(field, value, "it is a fraction instead of a whole number")
        return whole if is_whole or isinstance(value, int) else number

    def _read_boolean(self, value: Any, field: str) -> Any:  # noqa: ANN401 (JSON)
        if isinstance(value, bool):
            return value
        self._store_deviation(field, value, "it is neither true nor false; its text is used")
        return str(value).strip().casefold() in {"true", "1"}

    def _store_deviation(self, field: str, value: Any, reason: str) -> _Missing:  # noqa: ANN401 (JSON)
        """Store a deviation; return `MISSING`, for callers that ignore the field."""
        shown = "" if value is None else str(value)
        if any(name in f"{field} {shown}".casefold() for name in CARD_FIELDS):
            shown = masked(shown)
        shown = shown[:VALUE_LENGTH_MAX]
        self.deviations.append(SchemaDeviation(field or "payload", shown, reason))
        return MISSING
