"""A small world for tests of the rules: both implementations, and records that would be accepted.

Payer and payee have accounts, a stranger has none. One hold is open, one has ended, one was closed
and is remembered, and one was closed so long ago that it is forgotten.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

import numpy as np

from ledger_core import (
    RECORD,
    KeyPair,
    Ledger,
    PlainLedger,
    Records,
    Verdict,
    apply_one,
    data,
    genesis,
    hold,
    reclaim,
    record_ids,
    release,
    settle,
    transfer,
)
from ledger_core.engines.numpy_judging import NumpyJudging
from ledger_core.state import Archive
from ledger_core.units import US_PER_S
from ledger_core.validator import Judging
from tests.support.ledger.signing import START_US, signed

NETWORK = 7
SUPPLY = 1_000
NOW_US = START_US + 20 * US_PER_S
"""When the records under test come: the short hold and the short transfer are over by then."""

NETWORK_PAIR = KeyPair.from_seed(bytes([9]) * 32)
PAYER, PAYEE, STRANGER = (KeyPair.from_seed(bytes([number]) * 32) for number in (1, 2, 3))

SMALL_ORDER = bytes([1]) + bytes(31)
"""A key on which signature libraries disagree."""

GENESIS = genesis(
    NETWORK_PAIR, network=NETWORK, target=PAYER.public_key, amount=SUPPLY, issued_at=START_US
)
GENESIS_ID = record_ids(GENESIS).tobytes()


View = PlainLedger | Ledger
"""What can be asked of a ledger is the same for both implementations."""


class ByRules:
    """The readable implementation: one record at a time."""

    def __init__(
        self, *, window: int = 1_000, archive: Archive | None = None, closed_holds: int = 1
    ) -> None:
        self.view = PlainLedger(GENESIS, window=window, archive=archive, closed_holds=closed_holds)

    def apply(self, records: Sequence[Records], at: int) -> list[Verdict]:
        """Apply records in their order."""
        return [apply_one(self.view, record, at) for record in records]


class ByValidator:
    """The vectorised implementation: all at once."""

    def __init__(
        self, *, window: int = 1_000, archive: Archive | None = None, closed_holds: int = 1
    ) -> None:
        self.view = Ledger(
            GENESIS,
            window=window,
            archive=archive,
            closed_holds=closed_holds,
            judging=self.judging(),
        )

    @staticmethod
    def judging() -> Judging | None:
        """Return who judges."""
        return NumpyJudging()

    def apply(self, records: Sequence[Records], at: int) -> list[Verdict]:
        """Apply records in their order."""
        batch = np.stack(records) if records else np.zeros(0, RECORD)
        return [Verdict(code) for code in self.view.apply(batch, at=at)]


class BySize(ByValidator):
    """What a node does: the readable rules on the tables for a few records, arrays for more."""

    @staticmethod
    def judging() -> None:
        """Leave it to the ledger."""


Subject = ByRules | ByValidator
"""An implementation of the rules."""


def id_of(record: Records) -> bytes:
    return record_ids(record).tobytes()


@dataclass
class TransactionDraft:
    """The fields of a transaction under test. With the defaults, it is accepted."""

    pair: KeyPair = PAYER
    parents: tuple[bytes, bytes] = (GENESIS_ID, GENESIS_ID)
    network: int = NETWORK
    target: bytes = PAYEE.public_key
    amount: int = 1
    sequence: int = 0
    issued_at: int = START_US
    valid_for: int = 1_000

    def _signed(self, build: Callable[..., Records], **fields: object) -> Records:
        usual = {
            "network": self.network,
            "parents": self.parents,
            "amount": self.amount,
            "sequence": self.sequence,
            "number": self.sequence,
            "issued_at": self.issued_at,
            "valid_for": self.valid_for,
        }
        return signed(build, self.pair, usual=usual, **fields)

    def transfer(self) -> Records:
        """Make it a TRANSFER."""
        return self._signed(transfer, target=self.target)

    def hold(self) -> Records:
        """Make it a HOLD."""
        return self._signed(hold, target=self.target, digest=bytes([5]) * 32)

    def data(self) -> Records:
        """Make it a DATA."""
        return self._signed(data, digest=bytes([6]) * 32)

    def settle(self) -> Records:
        """Make it a SETTLE of the hold that is the target."""
        return self._signed(settle, hold_id=self.target)

    def release(self) -> Records:
        """Make it a RELEASE of the hold that is the target."""
        return self._signed(release, hold_id=self.target)

    def reclaim(self) -> Records:
        """Make it a RECLAIM of the hold that is the target."""
        return self._signed(reclaim, hold_id=self.target)


def _history() -> dict[str, Records]:
    """Write what happens before the records under test come."""
    history = {
        "payment": TransactionDraft(amount=10, valid_for=10).transfer(),
        "open": TransactionDraft(amount=100, sequence=1).hold(),
        "ended": TransactionDraft(amount=50, sequence=2, valid_for=10).hold(),
        "closed": TransactionDraft(amount=20, sequence=3).hold(),
        "forgotten": TransactionDraft(amount=30, sequence=4).hold(),
    }
    history["old_release"] = TransactionDraft(
        pair=PAYEE, target=id_of(history["forgotten"])
    ).release()
    history["release"] = TransactionDraft(pair=PAYEE, target=id_of(history["closed"])).release()
    return history


HISTORY = _history()
"""The records of the world by name, in their order."""

IDS = {name: id_of(record) for name, record in HISTORY.items()}
"""Their ids by name."""

NEXT = 5
"""The payer's next sequence number after the history."""

BALANCE = SUPPLY - 10 - 100 - 50
"""What the payer has after the history."""


@dataclass
class Snapshot:
    """Everything that can be seen of a ledger from outside, to be compared."""

    view: View
    facts: list[object] = field(init=False)

    def __post_init__(self) -> None:
        view, keys = self.view, (PAYER, PAYEE, STRANGER)
        self.facts = [
            *(view.balance(pair.public_key) for pair in keys),
            *(view.next_sequence(pair.public_key) for pair in keys),
            *(view.has_account(pair.public_key) for pair in keys),
            *(view.hold(hold_id) for hold_id in IDS.values()),
            *(view.position(record_id) for record_id in IDS.values()),
            *(view.size, view.supply, view.balances_total, view.holds_total),
        ]
