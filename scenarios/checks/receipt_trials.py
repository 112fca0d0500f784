"""Tests whether a receipt can be verified with nothing but a policy file."""

from ledger_core import CheckFailedError, Policy, TanglewayError, verify_receipt
from scenarios.checks.trust_evidence import ReceiptTrial

ALTERED_BYTE = 300
"""Position of the byte that is altered to test whether a false receipt is refused; this byte
belongs to the receipt's record."""


def trial_of(transaction: str, receipt: bytes, policy: Policy) -> ReceiptTrial:
    """Verify a receipt, first unchanged and then with one altered bit.

    Args:
        transaction: Id of an accepted record, hexadecimal.
        receipt: The record's receipt.
        policy: The trust policy.
    """
    try:
        position = verify_receipt(receipt, policy).position
    except TanglewayError as error:
        return failed_trial(transaction, error)
    return ReceiptTrial(
        transaction=transaction,
        proved=True,
        reason=f"the transaction has position {position}",
        altered_refused=_is_refused(receipt, policy),
    )


def failed_trial(transaction: str, error: TanglewayError) -> ReceiptTrial:
    """Return the result for a missing or invalid receipt."""
    return ReceiptTrial(
        transaction=transaction, proved=False, reason=str(error), altered_refused=True
    )


def _is_refused(receipt: bytes, policy: Policy) -> bool:
    """Change one bit of a receipt, and return whether the changed receipt is refused."""
    altered = bytearray(receipt)
    altered[ALTERED_BYTE] ^= 1
    try:
        verify_receipt(bytes(altered), policy)
    except CheckFailedError:
        return True
    return False
