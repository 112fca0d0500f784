"""Sealed values come back unchanged, from the same phone and for the same purpose alone."""

import msgspec
import pytest

from tangleway.kiosk.web.forms import OldFormError, Seal


class Value(msgspec.Struct, frozen=True):
    amount: int


class Other(msgspec.Struct, frozen=True):
    amount: int


SEAL = Seal(b"k" * 32)


def test_signed_form_value_is_read_back_unchanged_for_the_phone_it_was_issued_to():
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
def test_signed_form_value_is_refused_if_altered_or_if_phone_data_type_or_key_differ(
    text, phone, kind
):
    with pytest.raises(OldFormError):
        SEAL.open(text, phone, kind)
