"""Reads a station's messages as they were probably meant, even if they break their schemas.

Messages about transactions are answered whatever their check says: a station that gets an error
instead repeats the message, or drops it, and then the delivered energy is not paid (1.6, 4.7 to
4.10; 2.0.1, E04). So for these messages a field without a value counts as missing, a number written
as text is a number, a single value is a list of one, and an unknown word is kept for other code to
interpret. Each such deviation is logged, so that somebody can tell the manufacturer. Answers to the
agent are read in the same way.
"""

from collections.abc import Mapping
from decimal import Decimal, InvalidOperation
from typing import Any, NamedTuple

from structlog.typing import FilteringBoundLogger

from charger_agent.drivers.ocpp.connection.dialects import TRANSACTION_ACTIONS, Dialect
from charger_agent.drivers.ocpp.connection.payloads import Payload
from charger_agent.drivers.ocpp.connection.schemas import (
    check_request,
    known_fields,
    schema_of,
    without_empty,
)
from charger_agent.drivers.ocpp.transactions.id_tokens import masked

INTEGER_MAX = 2**53
"""The largest integer in JSON that all languages read exactly; register values are far smaller."""

DEVIATIONS_MAX = 100
"""Maximum number of deviations that are logged for one station; each kind is logged once."""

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


class RequestReader:
    """Brings one station's requests into the form of their schemas."""

    def __init__(self, log: FilteringBoundLogger) -> None:
        self._log = log
        self._logged_deviations: set[tuple[str, str, str]] = set()

    def read(
        self, dialect: Dialect, action: str, payload: Payload, *, has_extra_fields: bool
    ) -> Payload:
        """Return a request in standard form; one about a transaction even if it is invalid.

        Args:
            has_extra_fields: Whether the station's model adds fields to OCPP; they are dropped.

        Raises:
            CallRefusedError: The request is not about a transaction, and does not fit its action.
        """
        if action in TRANSACTION_ACTIONS:
            payload, deviations = read_as_meant(dialect, action, payload)
            for deviation in deviations:
                self._log_once(action, deviation)
            return payload

        if has_extra_fields:
            known = known_fields(dialect, action)
            payload = {key: value for key, value in payload.items() if key in known}
        payload = without_empty(dialect, action, payload)
        check_request(dialect, action, payload)
        return payload

    def _log_once(self, action: str, deviation: SchemaDeviation) -> None:
        kind = (action, deviation.field, deviation.reason)
        if kind in self._logged_deviations or len(self._logged_deviations) >= DEVIATIONS_MAX:
            return
        self._logged_deviations.add(kind)
        self._log.warning(
            "the station sent an odd message; using its probable meaning",
            action=action,
            field=deviation.field,
            value=deviation.value,
            reason=deviation.reason,
        )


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


def is_exact(number: Decimal) -> bool:
    """Return whether a number is in the range that all languages support.

    It is compared without arithmetic, which fails for `1e999999999`, a valid JSON number that would
    have a billion digits as an integer.
    """
    return number.is_finite() and number.copy_abs() <= INTEGER_MAX
