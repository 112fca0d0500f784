"""A stay is written as APDS has it: one segment for each rate, with what was paid for it."""

from typing import Any

import msgspec
import pytest
from jsonschema import Draft202012Validator

from tangleway.negotiation import ParkedTime, Service
from tangleway.records import parking_session
from tangleway.records.errors import RecordSettingsError
from tests.support.records.shapes import PARKING_SESSION
from tests.support.records.sold import PARKED, SETTINGS, as_json, sold

SHAPE = Draft202012Validator(PARKING_SESSION)


def written(**changes: Any) -> dict[str, Any]:
    """Return a stay as its reader sees it, its shape checked."""
    record = as_json(parking_session(sold(Service.PARK, PARKED, **changes), SETTINGS))
    SHAPE.validate(record)
    found: dict[str, Any] = record
    return found


def values(record: dict[str, Any]) -> list[list[float]]:
    """Return what was paid and given back in each segment."""
    return [
        [
            payment["paymentLines"][0]["value"]["currencyValue"]
            for payment in segment["assignedRight"]["payments"]
        ]
        for segment in record["segments"]
    ]


def test_parking_beyond_the_booked_time_is_exported_as_a_separate_segment() -> None:
    """Another rate begins when the booked time is over."""
    record = written()
    times = [(each["actualStart"], each["actualEnd"]) for each in record["segments"]]
    assert times == [
        ("2027-01-01T09:00:00Z", "2027-01-01T10:00:00Z"),
        ("2027-01-01T10:00:00Z", "2027-01-01T10:10:00Z"),
    ]
    assert [each["assignedRight"]["minutesUsed"] for each in record["segments"]] == [60, 10]
    assert values(record) == [[0.75], [0.1667]]
    assert record["segments"][0]["assignedRight"]["payments"][0]["transactionID"] == "ab" * 32


def test_parking_without_overstay_is_exported_as_one_segment() -> None:
    record = as_json(parking_session(sold(Service.PARK, PARKED[:3]), SETTINGS))
    assert len(record["segments"]) == 1
    assert record["actualEnd"] == "2027-01-01T10:00:00Z"


def test_refund_is_exported_as_negative_payments() -> None:
    """It is taken from the segments in order, up to what was paid for each."""
    record = written(credited=1_700_000, transactions=("ab" * 32, "cd" * 32))
    assert values(record) == [[0.75, -0.75], [0.1667, -0.1]]
    assert record["segments"][1]["assignedRight"]["payments"][1]["transactionID"] == "cd" * 32


def test_exported_ids_are_unique_and_deterministic() -> None:
    record = written()
    assert record == written()
    ids = [record["id"]]
    for segment in record["segments"]:
        right = segment["assignedRight"]
        ids += [segment["id"], right["id"], *(each["id"] for each in right["payments"])]
    assert len(set(ids)) == len(ids)


def test_export_fails_if_the_settings_have_no_car_park() -> None:
    with pytest.raises(RecordSettingsError, match="the settings have no car park"):
        parking_session(sold(Service.PARK, PARKED), msgspec.structs.replace(SETTINGS, parking=None))


def test_session_paid_after_a_restart_includes_the_earlier_parking_time() -> None:
    since_us = sold(Service.PARK, PARKED).started_at_us - 1_800_000_000
    record = written(parked=ParkedTime(since_us=since_us, unbilled_s=1_800))
    first, overstay = record["segments"]
    assert record["actualStart"] == first["actualStart"] == "2027-01-01T08:30:00Z"
    assert [each["assignedRight"]["minutesUsed"] for each in (first, overstay)] == [90, 10]


def test_session_paid_after_the_exit_ends_at_the_exit_time() -> None:
    paid_us = sold(Service.PARK, PARKED).started_at_us
    parked = ParkedTime(since_us=paid_us - 7_200_000_000, left_us=paid_us - 3_600_000_000)
    record = written(parked=parked)
    assert record["actualEnd"] == record["segments"][0]["actualEnd"] == "2027-01-01T08:00:00Z"
