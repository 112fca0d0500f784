"""What a peer's text means, what it may hold, how it is read, and what garbage is answered."""

from decimal import Decimal

import pytest

from charger_agent.drivers.ocpp.connection.dialects import OCPP16, OCPP201, Fault
from charger_agent.drivers.ocpp.connection.frames import (
    Call,
    CallError,
    CallResult,
    call_frame,
    error_frame,
    parse,
    result_frame,
)
from charger_agent.drivers.ocpp.connection.schemas import DEPTH_MAX
from charger_agent.errors import CallRefusedError

UNREADABLE = [
    "",
    "hello",
    "{",
    "[]",
    "{}",
    "null",
    '"2"',
    '[2,"a","Heartbeat",{"x":NaN}]',
    '[2,"a","Heartbeat",{"x":Infinity}]',
    '[2,"a","Heartbeat",{"x":' + "9" * 5_000 + "}]",
    "[" * 100_000,
    '[2,"a","Heartbeat",{}]]',
    '[2,"a","Heartbeat",{}',
]


@pytest.mark.parametrize("text", UNREADABLE)
def test_unparsable_frame_is_refused_under_message_id_minus_one(text: str) -> None:
    with pytest.raises(CallRefusedError) as refused:
        parse(text)
    assert (refused.value.fault, refused.value.message) == (Fault.UNREADABLE, "-1")


def test_binary_frame_is_parsed_if_it_contains_valid_text() -> None:
    assert parse(b'[2,"a","Heartbeat",{}]') == Call("a", "Heartbeat", {})
    with pytest.raises(CallRefusedError, match="binary"):
        parse(b"\xff\x00")


@pytest.mark.parametrize(
    ("text", "answer_to"),
    [
        ('[2,"a"]', "a"),
        ('[2,"a","Heartbeat"]', "a"),
        ('[2,"a",5,{}]', "a"),
        ('[2,"a","Heartbeat",{},{}]', "a"),
        ('["2","a","Heartbeat",{}]', "a"),
        ("[2]", "-1"),
        ("[null]", "-1"),
        ('[2,17,"Heartbeat"]', 17),
        ('[2,99999999999999999999,"Heartbeat",{}]', "-1"),
        ('[2,true,"Heartbeat",{}]', "-1"),
        ('[2,null,"Heartbeat",{}]', "-1"),
        ('[2,["a"],"Heartbeat",{}]', "-1"),
        ('[2,"","Heartbeat",{}]', "-1"),
    ],
)
def test_malformed_call_is_refused_under_its_own_id_if_that_is_usable(
    text: str, answer_to: object
) -> None:
    """The sender can then tell which call was wrong."""
    with pytest.raises(CallRefusedError) as refused:
        parse(text)
    assert (refused.value.fault, refused.value.message) == (Fault.FRAME, answer_to)


@pytest.mark.parametrize(
    ("payload", "fault"),
    [
        ("[]", Fault.TYPE),
        ('"x"', Fault.TYPE),
        ("0", Fault.TYPE),
        ('{"x":1e400}', Fault.VALUE),
        ('{"x":99999999999999999999}', Fault.VALUE),
        ('{"x":"\\ud800"}', Fault.VALUE),
        ('{"x":' + "[" * DEPTH_MAX + "]" * DEPTH_MAX + "}", Fault.VALUE),
    ],
)
def test_payload_that_is_not_an_object_or_has_unstorable_values_is_refused(
    payload: str, fault: Fault
) -> None:
    """The error carries the call's own ID."""
    with pytest.raises(CallRefusedError) as refused:
        parse(f'[2,"a","Heartbeat",{payload}]')
    assert (refused.value.fault, refused.value.message) == (fault, "a")


@pytest.mark.parametrize(("length", "answered"), [(37, 37), (255, 255), (256, 2)])
def test_a_long_id_is_refused(length: int, answered: int) -> None:
    """The error repeats the ID if it has at most 255 characters."""
    with pytest.raises(CallRefusedError) as refused:
        parse(f'[2,"{"i" * length}","Heartbeat",{{}}]')
    assert len(str(refused.value.message)) == answered


@pytest.mark.parametrize(
    ("text", "meaning"),
    [
        ('[2,"a","Heartbeat",{}]', Call("a", "Heartbeat", {})),
        (f'[2,"{"i" * 36}","Heartbeat",{{}}]', Call("i" * 36, "Heartbeat", {})),
        ('[2,"a","X",{"limit":21.4}]', Call("a", "X", {"limit": Decimal("21.4")})),
        ('[3,"a",{"status":"Accepted"}]', CallResult("a", {"status": "Accepted"})),
        ('[2,"a","Heartbeat",null]', Call("a", "Heartbeat", {})),
        ('[2,17,"Heartbeat",{}]', Call(17, "Heartbeat", {})),
        ('\ufeff[2,"a","X",{"unit":"Wh\0"}]\r\n\0', Call("a", "X", {"unit": "Wh"})),
        ('[2,"a","MeterValues",{"x":[,1,]}]', Call("a", "MeterValues", {"x": [1]})),
        ('[2,"a","MeterValues",{"x":"[,,]",}]', Call("a", "MeterValues", {"x": "[,,]"})),
        ('[3,"a",null]', CallResult("a", {})),
        ('[3,"a",7]', CallError("a", "", "cannot read the answer")),
        ('[3,"a",{"x":1e400}]', CallError("a", "", "cannot read the answer")),
        ('[4,"a","GenericError","no",{}]', CallError("a", "GenericError", "no")),
        ('[4,"a"]', CallError("a", "", "")),
        ("[3,1,{}]", None),
        ("[4]", None),
    ],
)
def test_calls_results_and_errors_are_parsed_leniently(text: str, meaning: object) -> None:
    """Answers without a usable ID are ignored."""
    assert parse(text) == meaning


def test_frames_round_trip_through_serialising_and_parsing() -> None:
    """They have no white space, and decimals stay exact."""
    text = call_frame("1", "SetChargingProfile", {"limit": Decimal("21.4"), "on": True})
    assert text == '[2,"1","SetChargingProfile",{"limit":21.4,"on":true}]'
    assert parse(text) == Call("1", "SetChargingProfile", {"limit": Decimal("21.4"), "on": True})
    assert parse(result_frame("1", {"a": None})) == CallResult("1", {"a": None})
    assert parse(error_frame("1", "InternalError", "x" * 300)) == CallError(
        "1", "InternalError", "x" * 255
    )


def test_transaction_message_is_accepted_despite_a_malformed_frame_or_values() -> None:
    """It must be answered under its own ID. Values that cannot be stored are dropped."""
    assert parse('[2,7,"MeterValues",{"a":NaN,"b":0.1}]') == Call(
        7, "MeterValues", {"a": None, "b": Decimal("0.1")}
    )
    odd = f'[2,"{"x" * 40}","StopTransaction",{{"idTag":"\\ud800","meterStop":{2**60}}},1]'
    assert parse(odd) == Call("x" * 40, "StopTransaction", {"idTag": "?", "meterStop": None})


def test_each_ocpp_version_has_an_error_code_for_each_fault() -> None:
    """1.6 and 2.0.1 spell some of them differently."""
    assert set(OCPP16.codes) | {Fault.KIND} == set(OCPP201.codes) == set(Fault)
    assert OCPP16.codes[Fault.MISSING] == "OccurenceConstraintViolation"
    assert OCPP201.codes[Fault.MISSING] == "OccurrenceConstraintViolation"
    assert {"Heartbeat", "RemoteStartTransaction"} <= OCPP16.actions
    assert {"TransactionEvent", "CostUpdated"} <= OCPP201.actions


@pytest.mark.parametrize(
    ("text", "answered"), [('[5,"a","later",{}]', "a"), ("[0]", "-1"), ("[-2,7]", 7)]
)
def test_unknown_message_type_is_reported_as_its_own_kind_of_fault(
    text: str, answered: object
) -> None:
    """The OCPP version decides whether it is answered or ignored."""
    with pytest.raises(CallRefusedError) as refused:
        parse(text)
    assert (refused.value.fault, refused.value.message) == (Fault.KIND, answered)
    assert Fault.KIND not in OCPP16.codes
    assert OCPP201.codes[Fault.KIND] == "MessageTypeNotSupported"
