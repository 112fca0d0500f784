"""A meter's signature is checked by a library that is not ours, and its words are passed on."""

import base64
import sys

import pytest

from tangleway.negotiation import SignedValue
from tangleway.records import SignedCheck, check_signed_value
from tangleway.records.signed_values import NATURES, signed_data
from tests.support.records.signed_values import genuine_value


def changed(value: SignedValue, **fields: str) -> SignedValue:
    """Return a value with other fields."""
    return SignedValue(
        **{
            "format": value.format,
            "data": value.data,
            "public_key": value.public_key,
            **fields,
        }
    )


@pytest.mark.heavy
def test_a_genuine_value_is_recognised() -> None:
    """The key belongs to the signature, and the signature to the words."""
    genuine = genuine_value()
    assert check_signed_value(genuine) is SignedCheck.GENUINE


@pytest.mark.parametrize("old", ['"RV":1.0', "OCMF|", "ACME", '"SD": "30'])
def test_an_altered_value_is_recognised(old: str) -> None:
    """One other character, anywhere, and it is not what the meter has signed."""
    genuine = genuine_value()
    new = old[:-1] + chr(ord(old[-1]) ^ 1)
    altered = changed(genuine, data=genuine.data.replace(old, new, 1))
    assert altered != genuine
    assert check_signed_value(altered) is SignedCheck.FORGED


def test_a_wrong_key_is_recognised() -> None:
    """What is no key can not have signed it."""
    genuine = genuine_value()
    assert check_signed_value(changed(genuine, public_key="ab12")) is SignedCheck.FORGED


def test_what_can_not_be_checked_is_told(monkeypatch: pytest.MonkeyPatch) -> None:
    """No key, another format, or no library: nobody claims to have checked it."""
    genuine = genuine_value()
    assert check_signed_value(changed(genuine, public_key="")) is SignedCheck.UNCHECKED
    assert check_signed_value(changed(genuine, format="EDL")) is SignedCheck.UNCHECKED
    monkeypatch.setitem(sys.modules, "pyocmf", None)
    assert check_signed_value(genuine) is SignedCheck.UNCHECKED


def test_values_are_placed_in_the_session() -> None:
    """By their own mark where they have one, else by their order; one format counts."""
    values = [
        SignedValue(format="EDL", data="first"),
        SignedValue(format="Alfen", data="of another kind"),
        SignedValue(format="EDL", data="x" * 4_000),
        SignedValue(format="EDL", data="between"),
        SignedValue(format="EDL", data="last"),
    ]
    found = signed_data(values)
    assert found is not None
    assert found["encoding_method"] == "EDL"
    assert [(each["nature"], each["plain_data"]) for each in found["signed_values"]] == [
        ("Start", "first"),
        ("Intermediate", "between"),
        ("End", "last"),
    ]
    assert base64.b64decode(found["signed_values"][0]["signed_data"]) == b"first"


@pytest.mark.parametrize(
    ("marks", "natures"),
    [
        ("BCSTXE", ["Start", *["Intermediate"] * 4, "End"]),
        ("BL", ["Start", "End"]),
        ("BR", ["Start", "End"]),
        ("BA", ["Start", "End"]),
        ("BP", ["Start", "End"]),
        ("CS", ["Intermediate", "Intermediate"]),
    ],
)
def test_marks_say_which_event_it_was(marks: str, natures: list[str]) -> None:
    """OCMF's table 7: only E, L, R, A and P end a transaction; its place says nothing then."""
    values = [
        SignedValue(format="OCMF", data=f'OCMF|{{"RD":[{{"TX":"{mark}","RV":{place}}}]}}|{{}}')
        for place, mark in enumerate(marks)
    ]
    found = signed_data(values)
    assert found is not None
    assert [each["nature"] for each in found["signed_values"]] == natures


def test_one_container_may_hold_begin_and_end() -> None:
    """It is that of the end (SAFE-eV/OCMF-Open-Charge-Metering-Format issue 8)."""
    both = SignedValue(format="OCMF", data='OCMF|{"RD":[{"TX":"B"},{"TX":"E"}]}|{}')
    found = signed_data([both])
    assert found is not None
    assert [each["nature"] for each in found["signed_values"]] == ["End"]


def test_a_reading_leaves_out_what_it_shares() -> None:
    """A mark counts for all readings behind it in the same payload."""
    found = signed_data(
        [SignedValue(format="OCMF", data='OCMF|{"RD":[{"TX":"B"},{"TX":" C "},{"RV":7}]}|{}')]
    )
    assert found is not None
    assert found["signed_values"][0]["nature"] == "Intermediate"


def test_marks_are_those_of_another_reader() -> None:
    """The library that checks signatures knows the same marks, and the same ones as ends."""
    reasons = pytest.importorskip("pyocmf.enums.reading").MeterReadingReason
    assert set(NATURES) == set(reasons)
    ends = {mark for mark, nature in NATURES.items() if nature == "End"}
    assert ends == {reason for reason in reasons if reason.is_end_reading()}


def test_nothing_signed_is_nothing_told() -> None:
    """No value, or none that there is room for."""
    assert signed_data([]) is None
    assert signed_data([SignedValue(format="EDL", data="x" * 4_000)]) is None


@pytest.mark.parametrize(
    "payload", ["", "{}", '{"RD":[]}', '{"RD":7}', '{"RD":["x"]}', "[" * 9_999]
)
def test_unreadable_payloads_are_passed_on(payload: str) -> None:
    """What we can not read, somebody else may."""
    found = signed_data([SignedValue(format="OCMF", data=f"OCMF|{payload[:2_000]}|x")])
    assert found is not None
    assert found["signed_values"][0]["nature"] == "End"
