"""Passwords: the same bytes from every keyboard, not too short, not a whole file."""

import pytest

from tangleway.wallet import PasswordError, check_new_password, password_bytes
from tangleway.wallet.passwords import PASSWORD_LENGTH_MAX


def test_password_is_unicode_normalised() -> None:
    """A composed and a decomposed letter give the same bytes."""
    assert password_bytes("Stra\u00dfe, gr\u00fcn") == password_bytes("Stra\u00dfe, gru\u0308n")
    assert password_bytes("correct horse") == b"correct horse"


def test_password_that_is_not_utf_8_keeps_its_bytes() -> None:
    """It may come from an environment variable."""
    assert password_bytes(b"\xff12345678".decode("utf-8", "surrogateescape")) == b"\xff12345678"


@pytest.mark.parametrize("password", ["", "x" * (PASSWORD_LENGTH_MAX + 1)])
def test_empty_or_overlong_password_is_refused_without_echoing_it(password: str) -> None:
    with pytest.raises(PasswordError) as caught:
        password_bytes(password)
    assert "xx" not in str(caught.value)


def test_only_new_passwords_need_at_least_eight_characters() -> None:
    check_new_password("12345678")
    with pytest.raises(PasswordError, match="at least 8 characters"):
        check_new_password("1234567")
    assert password_bytes("1234567") == b"1234567"
