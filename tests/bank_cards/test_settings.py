"""A kiosk sends its key only to an address that the operator has written down."""

from pathlib import Path

import pytest

from tangleway.kiosk import KioskSettings
from tangleway.kiosk.bank.stripe_key import read_stripe_key
from tangleway.settings import KeyFileError


@pytest.mark.parametrize("address", ["", "http://bank.example", "https://bank.example/v1"])
def test_stripe_key_is_refused_with_a_missing_or_unsafe_api_address(address: str) -> None:
    with pytest.raises(ValueError, match="stripe_key_file needs stripe_address"):
        KioskSettings(
            card="",
            sellers=("mill",),
            address="https://charge.example",
            stripe_key_file="stripe.key",
            stripe_address=address,
        )


@pytest.mark.parametrize(
    ("content", "mode", "problem"),
    [
        (b"rk_test_secret\n", 0o644, "other users can read"),
        (b"pk_test_secret\n", 0o600, "contains no secret key"),
        (b"rk_test_secret\r\nHost: x", 0o600, "contains no secret key"),
        (b"\xff\xfe", 0o600, "contains no secret key"),
        (None, 0, "cannot read"),
    ],
)
def test_invalid_stripe_key_file_is_refused_without_revealing_its_content(
    tmp_path: Path, content: bytes | None, mode: int, problem: str
) -> None:
    file = tmp_path / "stripe.key"
    if content is not None:
        file.write_bytes(content)
        file.chmod(mode)
    with pytest.raises(KeyFileError, match=problem) as raised:
        read_stripe_key(file)
    assert "test_secret" not in str(raised.value)


def test_stripe_key_given_as_file_name_is_refused_without_echoing_it() -> None:
    key = "rk_test_" + "a" * 24
    with pytest.raises(ValueError, match="contains the key itself") as raised:
        KioskSettings(card="", sellers=("mill",), address="http://127.0.0.1", stripe_key_file=key)
    assert key not in str(raised.value)
