"""Vouchers, holds and transfers, the edges of time, and what convicts a buyer of a shortfall."""

import dataclasses

import msgspec
import pytest

from ledger_core import RECORD_SIZE
from tangleway.negotiation import ImplausibleError, Shortfall, check_hold
from tangleway.negotiation.errors import ShortfallError
from tangleway.negotiation.vouchers import (
    CLOCK_SKEW_US,
    SHORTFALL_SIZE_MAX,
    VoucherDue,
    check_transfer,
    check_voucher,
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


def test_voucher_for_exactly_the_amount_due_is_accepted() -> None:
    check_voucher(TERMS, DUE, GOOD, now_us=NOW_US)
    assert read_voucher(GOOD) == (1, 200_000, DUE.digest)


def test_voucher_with_a_flipped_bit_is_refused() -> None:
    for byte in range(0, RECORD_SIZE, 3):
        forged = bytearray(GOOD)
        forged[byte] ^= 1 << (byte % 8)
        with pytest.raises(ImplausibleError):
            check_voucher(TERMS, DUE, bytes(forged), now_us=NOW_US)


@pytest.mark.parametrize("now_us", [NOW_US - CLOCK_SKEW_US, NOW_US, HOLD_UNTIL_US - 1])
def test_voucher_is_valid_until_its_hold_expires(now_us: int) -> None:
    """From a minute before it was issued, as the ledger allows, up to its end (exclusive)."""
    check_voucher(TERMS, DUE, GOOD, now_us=now_us)


@pytest.mark.parametrize("now_us", [NOW_US - CLOCK_SKEW_US - 1, HOLD_UNTIL_US])
def test_voucher_outside_its_validity_period_is_refused(now_us: int) -> None:
    with pytest.raises(ImplausibleError, match="the transaction is not valid now"):
        check_voucher(TERMS, DUE, GOOD, now_us=now_us)


@pytest.mark.parametrize("size", [0, 255, 257, 512])
def test_voucher_or_transfer_of_the_wrong_length_is_refused(size: int) -> None:
    for check in (read_voucher, lambda record: check_transfer(TOLL, record, NOW_US)):
        with pytest.raises(ImplausibleError, match=f"a record must have 256 bytes, not {size}"):
            check(bytes(size))


def test_hold_matches_the_terms_by_payer_payee_and_digest_only() -> None:
    assert is_hold_of(TERMS, HOLD)
    assert is_hold_of(TERMS, dataclasses.replace(HOLD, amount=1, ends_at=1))
    stranger = STRANGER.public_key
    assert not is_hold_of(TERMS, dataclasses.replace(HOLD, payer=stranger))
    assert not is_hold_of(TERMS, dataclasses.replace(HOLD, payee=stranger))
    assert not is_hold_of(TERMS, dataclasses.replace(HOLD, digest=bytes(32)))


def test_hold_and_transfer_that_match_the_terms_are_accepted() -> None:
    check_hold(TERMS, HOLD)
    check_transfer(TOLL, toll_transfer(), NOW_US)


def test_payout_below_the_amount_of_a_signed_voucher_proves_that_the_buyer_underpaid() -> None:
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
def test_shortfall_proof_with_mismatched_or_forged_records_is_refused(
    changed: dict[str, bytes], words: str
) -> None:
    """Another payer, hold, network or kind, a forged signature or enough money prove nothing."""
    with pytest.raises(ShortfallError, match=words):
        Shortfall.parse(msgspec.structs.replace(SHORTFALL, **changed).encode())


@pytest.mark.parametrize("data", [b"", b"{}", b"\xff", b"[" * 5_000, b'{"format":"other"}'])
def test_malformed_shortfall_proof_is_refused(data: bytes) -> None:
    with pytest.raises(ShortfallError, match="shortfall"):
        Shortfall.parse(data)
