"""Sealed values come back unchanged, from the same phone and for the same purpose alone."""

import msgspec
import pytest

from tangleway.kiosk.web.forms import OldFormError, Seal


class Value(msgspec.Struct, frozen=True):
    amount: int


class Other(msgspec.Struct, frozen=True):
    amount: int


SEAL = Seal(b"k" * 32)


def test_sealed_value_opens_unchanged_for_the_same_phone():
    assert SEAL.open(SEAL.close(Value(3), "anna"), "anna", Value) == Value(3)


@pytest.mark.parametrize(
    ("text", "phone", "kind"),
    [
        (SEAL.close(Value(3), "anna"), "ben", Value),
        (SEAL.close(Value(3), "anna"), "anna", Other),
        (SEAL.close(Value(3), "anna")[:-4] + "OX0=", "anna", Value),
        (Seal(b"l" * 32).close(Value(3), "anna"), "anna", Value),
        ("", "anna", Value),
        ("ä", "anna", Value),
        ("AAAA", "anna", Value),
    ],
)
def test_sealed_value_is_refused_if_tampered_or_for_another_phone_type_or_key(text, phone, kind):
    with pytest.raises(OldFormError):
        SEAL.open(text, phone, kind)
