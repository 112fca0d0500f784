"""Vouchers, holds and transfers, the edges of time, and what convicts a buyer of a shortfall."""

import dataclasses

import msgspec
import pytest

from ledger_core import RECORD_SIZE
from tangleway.negotiation import (
    ImplausibleError,
    Shortfall,
    ShortfallError,
    VoucherDue,
    check_hold,
    check_transfer,
    check_voucher,
)
from tangleway.negotiation.vouchers import (
    CLOCK_SKEW_US,
    SHORTFALL_SIZE_MAX,
    is_hold_of,
    read_voucher,
)
from tests.support.dialogues.cast import (
    BILL,
    BUYER,
    HOLD,
    HOLD_ID,
    HOLD_UNTIL_US,
    NOW_US,
    SHORTFALL,
    STRANGER,
    TERMS,
    TOLL,
    toll_transfer,
    voucher,
)

DUE = VoucherDue(
    hold=HOLD_ID,
    amount=200_000,
    number=1,
    digest=BILL.until(2).digest(),
    hold_until_us=HOLD_UNTIL_US,
)
GOOD = voucher(200_000, 1)


def test_a_good_voucher_passes() -> None:
    """A SETTLE over exactly what is due is worth it, and says what it is."""
    check_voucher(TERMS, DUE, GOOD, now_us=NOW_US)
    assert read_voucher(GOOD) == (1, 200_000, DUE.digest)


def test_no_byte_of_a_voucher_can_be_changed() -> None:
    """Flip any bit, and it is not what the buyer has signed for this."""
    for byte in range(0, RECORD_SIZE, 3):
        forged = bytearray(GOOD)
        forged[byte] ^= 1 << (byte % 8)
        with pytest.raises(ImplausibleError):
            check_voucher(TERMS, DUE, bytes(forged), now_us=NOW_US)


@pytest.mark.parametrize("now_us", [NOW_US - CLOCK_SKEW_US, NOW_US, HOLD_UNTIL_US - 1])
def test_a_voucher_is_valid_while_the_hold_lives(now_us: int) -> None:
    """From a minute before it was issued, as the ledger allows, up to its end (exclusive)."""
    check_voucher(TERMS, DUE, GOOD, now_us=now_us)


@pytest.mark.parametrize("now_us", [NOW_US - CLOCK_SKEW_US - 1, HOLD_UNTIL_US])
def test_a_voucher_out_of_its_time(now_us: int) -> None:
    """The ledger would refuse it now, so it is worth nothing now."""
    with pytest.raises(ImplausibleError, match="the transaction is not valid now"):
        check_voucher(TERMS, DUE, GOOD, now_us=now_us)


@pytest.mark.parametrize("size", [0, 255, 257, 512])
def test_a_voucher_has_the_size_of_a_record(size: int) -> None:
    """What is cut short, or more than one record, is not read at all."""
    for check in (read_voucher, lambda record: check_transfer(TOLL, record, NOW_US)):
        with pytest.raises(ImplausibleError, match=f"a record must have 256 bytes, not {size}"):
            check(bytes(size))


def test_a_hold_of_these_terms() -> None:
    """Parties and terms make a hold ours, whatever is in it and however long."""
    assert is_hold_of(TERMS, HOLD)
    assert is_hold_of(TERMS, dataclasses.replace(HOLD, amount=1, ends_at=1))
    stranger = STRANGER.public_key
    assert not is_hold_of(TERMS, dataclasses.replace(HOLD, payer=stranger))
    assert not is_hold_of(TERMS, dataclasses.replace(HOLD, payee=stranger))
    assert not is_hold_of(TERMS, dataclasses.replace(HOLD, digest=bytes(32)))


def test_good_money_passes() -> None:
    """What fits the terms is not complained about."""
    check_hold(TERMS, HOLD)
    check_transfer(TOLL, toll_transfer(), NOW_US)


def test_two_records_tell_who_owes_what() -> None:
    """A small SETTLE beside a larger voucher is checked, written down and read again."""
    SHORTFALL.check()
    assert (SHORTFALL.buyer, SHORTFALL.amount) == (BUYER.public_key, 400_000)
    assert Shortfall.parse(SHORTFALL.encode()) == SHORTFALL
    assert len(SHORTFALL.encode()) < SHORTFALL_SIZE_MAX


@pytest.mark.parametrize(
    ("changed", "words"),
    [
        ({"settle": voucher(400_000, 2)}, "pays at least as much as"),
        ({"settle": voucher(0, 0, STRANGER)}, "the two records have different payers"),
        ({"settle": voucher(0, 0, hold_id=b"O" * 32)}, "the two records have different payers"),
        ({"settle": voucher(0, 0, network=8)}, "the two records have different payers"),
        ({"settle": voucher(0, 0)[:-1] + b"\0"}, "not signed"),
        ({"settle": toll_transfer()}, "the proof of a shortfall needs two SETTLE records"),
        ({"settle": b""}, "does not have 256 bytes"),
        ({"voucher": SHORTFALL.voucher * 2}, "does not have 256 bytes"),
    ],
)
def test_anything_else_convicts_nobody(changed: dict[str, bytes], words: str) -> None:
    """Another payer, hold, network or kind, a forged signature or enough money prove nothing."""
    with pytest.raises(ShortfallError, match=words):
        Shortfall.parse(msgspec.structs.replace(SHORTFALL, **changed).encode())


@pytest.mark.parametrize("data", [b"", b"{}", b"\xff", b"[" * 5_000, b'{"format":"other"}'])
def test_what_is_none_is_named(data: bytes) -> None:
    """Bytes that tell of no shortfall are refused by name."""
    with pytest.raises(ShortfallError, match="shortfall"):
        Shortfall.parse(data)
