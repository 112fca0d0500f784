"""The rule that only a hold's payee may submit its SETTLE.

The ledger's rules check who has signed a SETTLE, not who submits it, and a record cannot show that.
So a payer could close its own hold with an older, lower voucher, and a thief could submit a voucher
that is not the best one. But the node can tell from the connection who submits a SETTLE: only the
owner of an account's secret key can connect with the account's CURVE key
(`ledger_core.curve_public_key`). This is a rule of the node, not of the ledger: it protects sellers
only if every node that accepts records applies it, and no validator checks it.
"""

from collections.abc import Callable

import numpy as np

from ledger_core import (
    ID_SIZE,
    RECORD_SIZE,
    Hold,
    Kind,
    Ledger,
    Verdict,
    curve_public_key,
    parse_records,
    record_ids,
)
from ledger_core.units import US_PER_S
from tangleway.node.log import KIND
from tangleway.node.server.submission import PendingSubmission


def is_payee(hold: Hold, sender: bytes) -> bool:
    """Return whether a connection belongs to the payee of a hold.

    Args:
        sender: The CURVE key of the connection, 32 bytes, or an empty key.
    """
    return curve_public_key(hold.payee) == sender


class Payees:
    """Refuses each SETTLE that does not come from the payee.

    Args:
        ledger: The ledger, with its holds.
        clock: Returns the current time. [µs]
    """

    def __init__(self, ledger: Ledger, *, clock: Callable[[], int]) -> None:
        self._ledger = ledger
        self._clock = clock

    def refuse_others(self, submission: PendingSubmission, sender: bytes) -> None:
        """Refuse each SETTLE in a submission if the sender is not the payee of its hold.

        A hold that is not on the ledger yet has no payee: its HOLD may still be waiting, followed
        by a SETTLE. A SETTLE that is expired, or whose hold is closed, passes this check, and the
        ledger's rules give its verdict.

        Args:
            sender: The CURVE key of the connection, 32 bytes, or an empty key.
        """
        if Kind.SETTLE not in submission.records[KIND::RECORD_SIZE]:  # Arrays take much longer.
            return

        records = parse_records(submission.records)
        settles = np.flatnonzero(records["kind"] == Kind.SETTLE)
        unknown = []
        for index in settles.tolist():
            hold = self._ledger.hold(records[index]["target"].tobytes())
            if hold is None:
                unknown.append(index)
            elif not is_payee(hold, sender):
                submission.refuse(index, Verdict.WRONG_PARTY)
        self._refuse_unknown_holds(submission, unknown)

    def _refuse_unknown_holds(self, submission: PendingSubmission, unknown: list[int]) -> None:
        """Refuse SETTLE records whose hold (reserved money) was never opened.

        After pruning, the ledger may have forgotten a hold, but still know the SETTLE that closed
        it. Such a SETTLE is not refused here.
        """
        if not unknown:
            return
        records = parse_records(submission.records)[unknown]
        ends_us = records["issued_at"] + records["valid_for"].astype(np.int64) * US_PER_S
        targets = np.frombuffer(records["target"].tobytes(), np.uint8).reshape(-1, ID_SIZE)
        known = np.maximum(
            self._ledger.positions(targets), self._ledger.positions(record_ids(records))
        )
        was_never_open = (known < 0) & (ends_us > self._clock())
        for index in np.flatnonzero(was_never_open).tolist():
            submission.refuse(unknown[index], Verdict.UNKNOWN_HOLD)
