"""OCPP 2.0.1: the progress of transactions, meter values and orders, before any wire."""

import base64
import math
from typing import Any

import pytest

from charger_agent import SharedParts
from charger_agent.drivers.ocpp.limits.charging_profiles import Allowance, limit_profile
from charger_agent.drivers.ocpp.v201.charging_station import (
    Ocpp201Charger,
    samples_of,
    start_request,
    written_profile,
)
from charger_agent.drivers.ocpp.v201.transaction_events import EventOrder, TransactionProgress
from charger_agent.drivers.ocpp.v201.variables import StationVariables
from tests.support.drivers.setups import driver_setup

NOW = "2026-12-01T10:00:00Z"


def event(number: int, **changes: Any) -> dict[str, Any]:
    """Return a piece."""
    info = {"transactionId": "T1"} | changes.pop("info", {})
    return {
        "eventType": "Updated",
        "triggerReason": "MeterValuePeriodic",
        "seqNo": number,
        "transactionInfo": info,
    } | changes


def test_transaction_events_are_ordered_by_sequence_number() -> None:
    """The newest event sets the state. Late and repeated events do not."""
    state = TransactionProgress("T1")
    steps = [
        (event(0, info={"chargingState": "EVConnected"}), EventOrder.NEWEST),
        (event(2, info={"chargingState": "Charging"}), EventOrder.NEWEST),
        (event(1, info={"chargingState": "SuspendedEV"}), EventOrder.LATE),
        (event(2, info={"chargingState": "Idle"}), EventOrder.AGAIN),
    ]
    assert [state.add_event(piece) for piece, _ in steps] == [place for _, place in steps]
    assert state.activity == "Charging"
    assert state.missing == []


def test_missing_sequence_numbers_are_listed_up_to_ten() -> None:
    state = TransactionProgress("T1")
    state.add_event(event(3))
    assert state.missing == [0, 1, 2]
    state.add_event(event(1_000))
    assert state.missing == [0, 1, 2, 4, 5, 6, 7, 8, 9, 10]


def test_ended_event_counts_even_if_it_arrives_before_earlier_events() -> None:
    """The token may arrive later."""
    state = TransactionProgress("T1")
    state.add_event(event(5, eventType="Ended", info={"stoppedReason": "EVDisconnected"}))
    assert (state.is_over, state.stop_reason) == (True, "EVDisconnected")
    state.add_event(event(0, idToken={"idToken": "TW1", "type": "Central"}))
    assert (state.token, state.is_over) == ("TW1", True)


@pytest.mark.parametrize("trigger", ["Deauthorized", "RemoteStop", "StopAuthorized"])
def test_deauthorised_transaction_can_be_authorised_again_with_a_new_token(trigger: str) -> None:
    """Some stations keep one transaction for as long as the cable is plugged in."""
    state = TransactionProgress("T1")
    state.add_event(event(0, idToken={"idToken": "TW1", "type": "Central"}))
    state.add_event(event(1, triggerReason=trigger))
    state.add_event(event(2, triggerReason="ChargingStateChanged"))
    assert state.is_over
    token = {"idToken": "TW2", "type": "Central"}
    state.add_event(event(3, triggerReason="RemoteStart", idToken=token))
    assert (state.is_over, state.token) == (False, "TW2")


@pytest.mark.parametrize(
    ("sampled", "energy_wh"),
    [
        ({"value": 1234}, 1_234),
        ({"value": 1.234, "unitOfMeasure": {"unit": "kWh"}}, 1_234),
        ({"value": 12.34, "unitOfMeasure": {"multiplier": 2}}, 1_234),
        ({"value": 1, "unitOfMeasure": {"unit": "varh"}}, None),
        ({"value": 1, "phase": "L1"}, 1),
        ({"value": 1.234, "unitOfMeasure": {"unit": "kWh"}, "phase": "L1-L2"}, None),
        ({"value": 1, "unitOfMeasure": {"multiplier": 400}}, None),
        ({"value": 1, "unitOfMeasure": {"multiplier": 10**9}}, None),
        ({"value": 1, "location": "EV"}, None),
        ({"value": 1, "context": "Transaction.Begin"}, None),
        ({"value": 1, "measurand": "Voltage"}, None),
    ],
)
def test_energy_register_is_parsed_with_its_unit_and_multiplier(
    sampled: dict[str, Any], energy_wh: int | None
) -> None:
    """Values that are not the outlet's energy register are ignored."""
    (sample,) = samples_of([{"timestamp": NOW, "sampledValue": [sampled]}])
    assert [int(each.energy_wh) for each in sample.registers] == (
        [] if energy_wh is None else [energy_wh]
    )


def test_signed_values_are_base64_decoded_if_possible_and_else_passed_on() -> None:
    signed = {"signingMethod": "m", "encodingMethod": "OCMF", "publicKey": "k"}
    data = (base64.b64encode(b"OCMF|{}|{}").decode(), "not base64!")
    sampled = [
        {"value": 1, "signedMeterValue": signed | {"signedMeterData": each}} for each in data
    ]
    (sample,) = samples_of([{"timestamp": NOW, "sampledValue": sampled}])
    assert [each.data for each in sample.signed] == ["OCMF|{}|{}", "not base64!"]
    assert {(each.format, each.public_key) for each in sample.signed} == {("OCMF", "k")}


def test_charging_profile_drops_to_the_fallback_when_the_limit_expires() -> None:
    """The schedule starts by the station's clock."""
    noon_us = 43_200_000_000
    allowance = Allowance(16.0, 90.7, 0.0, "A")
    profile = written_profile(limit_profile(1, allowance, transaction="T1", station_now_us=noon_us))
    (schedule,) = profile["chargingSchedule"]
    assert schedule["chargingSchedulePeriod"] == [
        {"startPeriod": 0, "limit": 16.0},
        {"startPeriod": 150, "limit": 0.0},
    ]
    assert schedule["startSchedule"] == "1970-01-01T11:59:00.000Z"
    assert (profile["transactionId"], profile["chargingProfileKind"]) == ("T1", "Absolute")


def test_profile_in_a_start_request_is_relative_and_has_no_transaction_id() -> None:
    """A limit that never expires has a single period."""
    limit = limit_profile(1, Allowance(7.0, math.inf, 0.0, "A"))
    order = start_request(1, token="TW1", number=2**31, profile=limit)
    profile = order["chargingProfile"]
    assert profile["chargingProfileKind"] == "Relative"
    assert "transactionId" not in profile
    assert len(profile["chargingSchedule"][0]["chargingSchedulePeriod"]) == 1
    assert 0 < order["remoteStartId"] < 2**31


def test_station_variables_are_looked_up_case_insensitively() -> None:
    """An unknown variable is empty. If the station accepts both units, none is fixed."""
    reported = {
        "component": {"name": "smartchargingctrlr"},
        "variable": {"name": "RATEUNIT"},
        "attributeStatus": "Accepted",
        "attributeValue": "A,W",
    }
    unknown = reported | {"attributeStatus": "UnknownVariable"}
    variables = StationVariables.of({"getVariableResult": [reported]})
    assert variables.get("SmartChargingCtrlr", "RateUnit") == "a,w"
    assert variables.features.unit == ""
    assert (
        StationVariables.of({"getVariableResult": [unknown]}).get("SmartChargingCtrlr", "RateUnit")
        == ""
    )


async def test_token_whose_credit_was_withdrawn_is_answered_no_credit_until_its_session_ends() -> (
    None
):
    """Another token that loses its credit does not change that."""
    shared = SharedParts()
    options = {"station": "CS1", "listen": "ws://127.0.0.1:0/ocpp"}
    chargers = [
        Ocpp201Charger(
            driver_setup(
                outlet=f"bay {number}", options={**options, "connector": number}, shared=shared
            )
        )
        for number in (1, 2)
    ]
    station = chargers[0]._station
    first, second = (charger._connector for charger in chargers)

    async def status(token: str) -> str:
        answer = await station.handlers["Authorize"]({"idToken": {"idToken": token}})
        return str(answer["idTokenInfo"]["status"])

    first.begin("TW1")
    second.begin("TW2")
    station.withdraw_credit(first)
    assert [await status("TW1"), await status("TW2")] == ["NoCredit", "Accepted"]
    station.withdraw_credit(second)
    assert [await status("TW1"), await status("TW2")] == ["NoCredit", "NoCredit"]

    first.end()
    first.begin("TW3")
    station.withdraw_credit(first)
    assert [await status(f"TW{number}") for number in (1, 2, 3)] == [
        "Invalid",
        "NoCredit",
        "NoCredit",
    ]
