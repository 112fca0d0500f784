"""What a peer's text means, what it may hold, how it is read, and what garbage is answered."""

from decimal import Decimal

import pytest

from charger_agent.drivers.ocpp.connection.dialects import OCPP16, OCPP201, Fault
from charger_agent.drivers.ocpp.connection.schemas import DEPTH_MAX
from charger_agent.drivers.ocpp.connection.wire import (
    Call,
    CallError,
    CallResult,
    call_frame,
    error_frame,
    parse,
    result_frame,
)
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
def test_garbage_is_answered_under_no_id(text: str) -> None:
    """Nobody can say which message it was, so the answer's id is -1."""
    with pytest.raises(CallRefusedError) as refused:
        parse(text)
    assert (refused.value.fault, refused.value.message) == (Fault.UNREADABLE, "-1")


def test_binary_frames_are_read_where_they_hold_text() -> None:
    """OCPP over JSON is text, whatever the frame is called."""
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
def test_a_call_of_another_shape_is_answered_under_its_id(text: str, answer_to: object) -> None:
    """As its sender wrote it, who learns which call was wrong."""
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
def test_a_payload_that_nobody_can_take(payload: str, fault: Fault) -> None:
    """No object, or one that could not be kept and passed on: told under the call's own id."""
    with pytest.raises(CallRefusedError) as refused:
        parse(f'[2,"a","Heartbeat",{payload}]')
    assert (refused.value.fault, refused.value.message) == (fault, "a")


@pytest.mark.parametrize(("length", "answered"), [(37, 37), (255, 255), (256, 2)])
def test_a_long_id_is_refused(length: int, answered: int) -> None:
    """Under its own id as far as that is no burden."""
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
def test_what_frames_mean(text: str, meaning: object) -> None:
    """Calls, answers, refusals, and what is to be ignored."""
    assert parse(text) == meaning


def test_frames_are_read_as_they_were_written() -> None:
    """Without white space, fractions as they are."""
    text = call_frame("1", "SetChargingProfile", {"limit": Decimal("21.4"), "on": True})
    assert text == '[2,"1","SetChargingProfile",{"limit":21.4,"on":true}]'
    assert parse(text) == Call("1", "SetChargingProfile", {"limit": Decimal("21.4"), "on": True})
    assert parse(result_frame("1", {"a": None})) == CallResult("1", {"a": None})
    assert parse(error_frame("1", "InternalError", "x" * 300)) == CallError(
        "1", "InternalError", "x" * 255
    )


def test_what_is_about_a_transaction_is_taken_whatever_is_around_it() -> None:
    """It has to be answered: under its own id, and without what nobody can keep."""
    assert parse('[2,7,"MeterValues",{"a":NaN,"b":0.1}]') == Call(
        7, "MeterValues", {"a": None, "b": Decimal("0.1")}
    )
    odd = f'[2,"{"x" * 40}","StopTransaction",{{"idTag":"\\ud800","meterStop":{2**60}}},1]'
    assert parse(odd) == Call("x" * 40, "StopTransaction", {"idTag": "?", "meterStop": None})


def test_each_version_has_a_name_for_each_fault() -> None:
    """1.6 and 2.0.1 spell some of them differently."""
    assert set(OCPP16.codes) | {Fault.KIND} == set(OCPP201.codes) == set(Fault)
    assert OCPP16.codes[Fault.MISSING] == "OccurenceConstraintViolation"
    assert OCPP201.codes[Fault.MISSING] == "OccurrenceConstraintViolation"
    assert {"Heartbeat", "RemoteStartTransaction"} <= OCPP16.actions
    assert {"TransactionEvent", "CostUpdated"} <= OCPP201.actions


@pytest.mark.parametrize(
    ("text", "answered"), [('[5,"a","later",{}]', "a"), ("[0]", "-1"), ("[-2,7]", 7)]
)
def test_other_kinds_are_told_apart(text: str, answered: object) -> None:
    """Whether they are answered or ignored, the version decides."""
    with pytest.raises(CallRefusedError) as refused:
        parse(text)
    assert (refused.value.fault, refused.value.message) == (Fault.KIND, answered)
    assert Fault.KIND not in OCPP16.codes
    assert OCPP201.codes[Fault.KIND] == "MessageTypeNotSupported"
