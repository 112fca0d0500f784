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
def test_correctly_signed_meter_value_is_genuine() -> None:
    genuine = genuine_value()
    assert check_signed_value(genuine) is SignedCheck.GENUINE


@pytest.mark.parametrize("old", ['"RV":1.0', "OCMF|", "ACME", '"SD": "30'])
def test_meter_value_with_one_changed_character_counts_as_forged(old: str) -> None:
    genuine = genuine_value()
    new = old[:-1] + chr(ord(old[-1]) ^ 1)
    altered = changed(genuine, data=genuine.data.replace(old, new, 1))
    assert altered != genuine
    assert check_signed_value(altered) is SignedCheck.FORGED


def test_meter_value_with_an_invalid_public_key_counts_as_forged() -> None:
    genuine = genuine_value()
    assert check_signed_value(changed(genuine, public_key="ab12")) is SignedCheck.FORGED


def test_signature_counts_as_unchecked_without_a_key_a_known_format_or_pyocmf(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    genuine = genuine_value()
    assert check_signed_value(changed(genuine, public_key="")) is SignedCheck.UNCHECKED
    assert check_signed_value(changed(genuine, format="EDL")) is SignedCheck.UNCHECKED
    monkeypatch.setitem(sys.modules, "pyocmf", None)
    assert check_signed_value(genuine) is SignedCheck.UNCHECKED


def test_unmarked_values_are_labelled_start_intermediate_and_end_by_order() -> None:
    """Values in another format than the first, and oversized ones, are skipped."""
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
def test_ocmf_tx_mark_decides_between_start_intermediate_and_end(
    marks: str, natures: list[str]
) -> None:
    """OCMF's table 7: only E, L, R, A and P end a transaction, whatever their position."""
    values = [
        SignedValue(format="OCMF", data=f'OCMF|{{"RD":[{{"TX":"{mark}","RV":{place}}}]}}|{{}}')
        for place, mark in enumerate(marks)
    ]
    found = signed_data(values)
    assert found is not None
    assert [each["nature"] for each in found["signed_values"]] == natures


def test_ocmf_value_with_both_begin_and_end_readings_counts_as_end() -> None:
    """See SAFE-eV/OCMF-Open-Charge-Metering-Format issue 8."""
    both = SignedValue(format="OCMF", data='OCMF|{"RD":[{"TX":"B"},{"TX":"E"}]}|{}')
    found = signed_data([both])
    assert found is not None
    assert [each["nature"] for each in found["signed_values"]] == ["End"]


def test_ocmf_reading_without_a_tx_mark_inherits_the_previous_one() -> None:
    found = signed_data(
        [SignedValue(format="OCMF", data='OCMF|{"RD":[{"TX":"B"},{"TX":" C "},{"RV":7}]}|{}')]
    )
    assert found is not None
    assert found["signed_values"][0]["nature"] == "Intermediate"


def test_ocmf_tx_marks_match_those_of_pyocmf() -> None:
    reasons = pytest.importorskip("pyocmf.enums.reading").MeterReadingReason
    assert set(NATURES) == set(reasons)
    ends = {mark for mark, nature in NATURES.items() if nature == "End"}
    assert ends == {reason for reason in reasons if reason.is_end_reading()}


def test_signed_data_is_omitted_if_values_are_missing_or_too_long() -> None:
    assert signed_data([]) is None
    assert signed_data([SignedValue(format="EDL", data="x" * 4_000)]) is None


@pytest.mark.parametrize(
    "payload", ["", "{}", '{"RD":[]}', '{"RD":7}', '{"RD":["x"]}', "[" * 9_999]
)
def test_unparsable_ocmf_payload_is_still_exported(payload: str) -> None:
    """The recipient may be able to read it."""
    found = signed_data([SignedValue(format="OCMF", data=f"OCMF|{payload[:2_000]}|x")])
    assert found is not None
    assert found["signed_values"][0]["nature"] == "End"
