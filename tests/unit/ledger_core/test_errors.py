"""The tree of errors: whose fault it is, and the exit code."""

import pytest

from ledger_core import (
    AmountError,
    CheckFailedError,
    DamagedError,
    GenesisError,
    InputError,
    KeyFormatError,
    MalformedRecordError,
    RefusedError,
    TanglewayError,
    UnavailableError,
)
from ledger_core.errors import BatchError, RecordFieldError


@pytest.mark.parametrize(
    ("error", "exit_code"),
    [
        (TanglewayError, 1),
        (InputError, 2),
        (UnavailableError, 3),
        (RefusedError, 4),
        (DamagedError, 5),
        (CheckFailedError, 6),
    ],
)
def test_each_error_class_has_its_documented_exit_code(
    error: type[TanglewayError], exit_code: int
) -> None:
    assert error.exit_code == exit_code
    assert issubclass(error, TanglewayError)
    assert str(error("The broker is away: start it.")) == "The broker is away: start it."


@pytest.mark.parametrize(
    "error",
    [
        AmountError,
        BatchError,
        GenesisError,
        KeyFormatError,
        MalformedRecordError,
        RecordFieldError,
    ],
)
def test_all_specific_ledger_errors_are_input_errors(error: type[TanglewayError]) -> None:
    assert issubclass(error, InputError)
    assert error.exit_code == 2


def test_unavailable_error_carries_an_optional_retry_delay() -> None:
    assert UnavailableError("Busy: try again.", retry_after_s=0.5).retry_after_s == 0.5
    assert UnavailableError("Away: start it.").retry_after_s is None
