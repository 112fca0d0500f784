"""Payloads are checked against their schemas, and those about transactions are always read."""

import json
from decimal import Decimal
from typing import Any

import pytest

from charger_agent.drivers.ocpp.connection.dialects import OCPP16, OCPP201, Fault
from charger_agent.drivers.ocpp.connection.schemas import check_request, check_response, valid_part
from charger_agent.drivers.ocpp.connection.tolerant_reading import read_as_meant
from charger_agent.errors import CallRefusedError

START = {
    "connectorId": 1,
    "idTag": "TAG",
    "meterStart": 0,
    "timestamp": "2026-03-01T10:00:00Z",
}


def as_decimals(payload: dict[str, Any]) -> dict[str, Any]:
    """Return a payload as it is read from a wire."""
    read: dict[str, Any] = json.loads(json.dumps(payload), parse_float=Decimal)
    return read


def without(name: str) -> dict[str, Any]:
    """Return a start that lacks a field."""
    return {key: value for key, value in START.items() if key != name}


@pytest.mark.parametrize(
    ("payload", "fault", "words"),
    [
        (without("idTag"), Fault.MISSING, "payload lacks idTag"),
        ({}, Fault.MISSING, "connectorId, idTag, meterStart, timestamp"),
        (START | {"connectorId": "1"}, Fault.TYPE, "connectorId breaks type"),
        (START | {"connectorId": True}, Fault.TYPE, "connectorId breaks type"),
        (START | {"meterStart": 1.5}, Fault.TYPE, "meterStart breaks type"),
        (START | {"idTag": None}, Fault.TYPE, "idTag breaks type"),
        (START | {"idTag": "T" * 21}, Fault.VALUE, "idTag breaks maxLength 20"),
        (START | {"timestamp": "yesterday"}, Fault.VALUE, "timestamp breaks format"),
        (START | {"timestamp": "2026-02-30T10:00:00Z"}, Fault.VALUE, "timestamp breaks format"),
        (START | {"timestamp": "2026-03-01"}, Fault.VALUE, "timestamp breaks format"),
        (START | {"colour": "red"}, Fault.MALFORMED, "has unknown fields"),
        (
            without("idTag") | {"connectorId": "1", "colour": 1},
            Fault.MALFORMED,
            "has unknown fields",
        ),
    ],
)
def test_invalid_start_transaction_is_refused_with_the_matching_fault(
    payload: dict[str, Any], fault: Fault, words: str
) -> None:
    """If there are several faults, the same one is always reported."""
    with pytest.raises(CallRefusedError, match=words) as refused:
        check_request(OCPP16, "StartTransaction", as_decimals(payload))
    assert refused.value.fault == fault


@pytest.mark.parametrize(
    "timestamp",
    [
        "2026-03-01T10:00:00Z",
        "2026-03-01T10:00:00.123Z",
        "2026-03-01T10:00:00.1234567Z",
        "2026-03-01T10:00:00+01:00",
        "2026-03-01T10:00:00",
        "1970-01-01T00:00:00Z",
    ],
)
def test_the_time_formats_of_real_stations_are_accepted(timestamp: str) -> None:
    """With and without fractions and zone, and from a clock that was never set."""
    check_request(OCPP16, "StartTransaction", START | {"timestamp": timestamp})


def test_unknown_enum_value_and_empty_list_are_refused_with_the_matching_fault() -> None:
    status = {"connectorId": 1, "errorCode": "NoError", "status": "Sleeping"}
    with pytest.raises(CallRefusedError) as refused:
        check_request(OCPP16, "StatusNotification", status)
    assert refused.value.fault == Fault.VALUE
    with pytest.raises(CallRefusedError) as refused:
        check_request(OCPP16, "MeterValues", {"connectorId": 1, "meterValue": []})
    assert refused.value.fault == Fault.MISSING


@pytest.mark.parametrize(("limit", "fits"), [(21.4, True), (0, True), (16, True), (4.11, False)])
def test_multiples_of_a_tenth_are_checked_exactly(limit: float, fits: bool) -> None:
    """21.4 is a multiple of 0.1, although it is not as a float."""
    profile = {
        "chargingProfileId": 1,
        "stackLevel": 0,
        "chargingProfilePurpose": "TxProfile",
        "chargingProfileKind": "Relative",
        "chargingSchedule": {
            "chargingRateUnit": "A",
            "chargingSchedulePeriod": [{"startPeriod": 0, "limit": limit}],
        },
    }
    order = as_decimals({"connectorId": 1, "csChargingProfiles": profile})
    if fits:
        check_request(OCPP16, "SetChargingProfile", order)
        return
    with pytest.raises(CallRefusedError):
        check_request(OCPP16, "SetChargingProfile", order)


def test_response_is_checked_against_its_schema_only_in_its_top_level_fields() -> None:
    """An unknown status is refused, but a field may be missing inside a list."""
    with pytest.raises(CallRefusedError, match="status breaks enum"):
        check_response(OCPP16, "ClearCache", {"status": "Perhaps"})
    check_response(OCPP16, "GetConfiguration", {"configurationKey": [{"key": "A"}]})


def test_only_the_valid_part_of_a_request_is_forwarded() -> None:
    """The whole entry is removed: without its unit, a value would mean something else."""
    good, odd = {"value": "7"}, {"value": "50", "measurand": "Frequency", "unit": "Hz"}
    value = {"timestamp": START["timestamp"], "sampledValue": [odd, good]}
    reported = valid_part(OCPP16, "MeterValues", {"connectorId": 1, "meterValue": [value]})
    assert reported == {"connectorId": 1, "meterValue": [value | {"sampledValue": [good]}]}
    stop = {"transactionId": 1, "meterStop": 5, "timestamp": START["timestamp"]}
    assert valid_part(OCPP16, "StopTransaction", stop | {"reason": "Remotely"}) == stop
    assert valid_part(OCPP16, "StopTransaction", {"transactionId": 1}) is None


@pytest.mark.parametrize("dialect", [OCPP16, OCPP201])
def test_every_action_has_a_request_and_a_response_schema(dialect: Any) -> None:
    """For every action, a check can only fail because of the payload."""
    for action in dialect.actions:
        for check in (check_request, check_response):
            with pytest.raises(CallRefusedError):
                check(dialect, action, {"no field has this name": 1})


NOW = "2026-03-01T10:00:00Z"
REPORTED_START = {"connectorId": 1, "idTag": "TAG", "meterStart": 500, "timestamp": NOW}
REPORTED_STOP = {"transactionId": 7, "meterStop": 500, "timestamp": NOW}


@pytest.mark.parametrize(
    ("action", "payload", "meant"),
    [
        ("StartTransaction", REPORTED_START, REPORTED_START),
        ("StartTransaction", REPORTED_START | {"reservationId": None}, REPORTED_START),
        ("StartTransaction", REPORTED_START | {"meterStart": "500"}, REPORTED_START),
        ("StartTransaction", REPORTED_START | {"meterStart": Decimal("500.7")}, REPORTED_START),
        ("StartTransaction", REPORTED_START | {"colour": "red"}, REPORTED_START),
        ("StartTransaction", REPORTED_START | {"idTag": 7}, REPORTED_START | {"idTag": "7"}),
        ("StartTransaction", {"ConnectorID": 1, **REPORTED_START}, REPORTED_START),
        ("StartTransaction", {}, {}),
        (
            "StopTransaction",
            REPORTED_STOP | {"idTag": None, "transactionData": None},
            REPORTED_STOP,
        ),
        (
            "StopTransaction",
            REPORTED_STOP | {"reason": "evdisconnected"},
            REPORTED_STOP | {"reason": "EVDisconnected"},
        ),
        (
            "StopTransaction",
            REPORTED_STOP | {"reason": "Remotely"},
            REPORTED_STOP | {"reason": "Remotely"},
        ),
        (
            "StopTransaction",
            REPORTED_STOP | {"meterStop": [5]},
            {"transactionId": 7, "timestamp": NOW},
        ),
    ],
)
def test_invalid_fields_are_coerced_to_the_schema_or_dropped(action, payload, meant):
    """Empty fields are dropped, numbers in text are converted, and words are kept."""
    reported, _ = read_as_meant(OCPP16, action, payload)
    assert reported == meant


def test_lenient_parsing_reports_each_deviation_from_the_schema():
    """Each has its field and its value; valid fields are not reported."""
    assert read_as_meant(OCPP16, "StopTransaction", REPORTED_STOP)[1] == ()
    (odd,) = read_as_meant(OCPP16, "StopTransaction", REPORTED_STOP | {"reason": "Remotely"})[1]
    assert (odd.field, odd.value) == ("reason", "Remotely")


def test_single_object_is_accepted_where_the_schema_expects_a_list():
    """A number is also converted where the schema expects text."""
    value = {"timestamp": NOW, "sampledValue": {"value": 12, "unit": "Hz"}}
    reported, oddities = read_as_meant(
        OCPP16, "MeterValues", {"connectorId": 1, "meterValue": value}
    )
    assert reported["meterValue"] == [
        {"timestamp": NOW, "sampledValue": [{"value": "12", "unit": "Hz"}]}
    ]
    assert {each.field for each in oddities} == {
        "meterValue",
        "meterValue.sampledValue",
        "meterValue.sampledValue.value",
        "meterValue.sampledValue.unit",
    }


def test_schema_references_of_ocpp_201_are_followed():
    event = {
        "eventType": "updated",
        "seqNo": "4",
        "transactionInfo": {"transactionId": "T" * 40, "chargingState": None},
        "evse": [{"id": 1}],
        "meterValue": [{"sampledValue": [{"value": "12.5"}]}],
    }
    reported, _ = read_as_meant(OCPP201, "TransactionEvent", event)
    assert reported == {
        "eventType": "Updated",
        "seqNo": 4,
        "transactionInfo": {"transactionId": "T" * 40},
        "evse": {"id": 1},
        "meterValue": [{"sampledValue": [{"value": Decimal("12.5")}]}],
    }
