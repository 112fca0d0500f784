"""A node in memory, behind the wallet's port, with payments that others make."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from ledger_core import KeyPair, Records, Verdict, transfer
from ledger_core.units import US_PER_S
from tangleway.node import Answer, NodeInfo, Transaction
from tests.support.ledger import signing
from tests.support.town import memory_ledger
from tests.support.town.memory_ledger import (
    NETWORK_KEY as NETWORK_KEY,
    SUPPLY as SUPPLY,
    TREASURY as TREASURY,
)

NETWORK, NUMBER = "commute", memory_ledger.NETWORK
"""The network's name and number."""


@dataclass
class Clock:
    """A clock that moves when somebody sleeps."""

    at_us: int = 1_800_000_000 * US_PER_S
    slept: list[float] = field(default_factory=list)

    def now_us(self) -> int:
        return self.at_us

    async def sleep(self, seconds: float) -> None:
        self.slept.append(seconds)
        self.at_us += int(seconds * US_PER_S)


@dataclass
class MemoryLedger(memory_ledger.MemoryLedger):
    """A node in memory.

    `meanwhile` is called once, before the next submission is judged.
    """

    clock: Clock = field(default_factory=Clock)
    network: str = NETWORK
    meanwhile: Callable[[], None] | None = None

    @property
    def all(self) -> list[Transaction]:
        """All records, in order."""
        return list(self.records.values())

    async def info(self) -> NodeInfo:
        self._answer()
        return NodeInfo(
            network=self.network,
            network_number=NUMBER,
            genesis_id=self.all[0].id,
            size=self.ledger.size,
            supply=SUPPLY,
            balances=self.ledger.balances_total,
            holds=self.ledger.holds_total,
            at_us=self.clock.now_us(),
            publish="",
        )

    async def submit(self, records: Records) -> Sequence[Answer]:
        if self.meanwhile:
            happening, self.meanwhile = self.meanwhile, None
            happening()
        return await super().submit(records)

    def sign(self, build: Callable[..., Records], signer: KeyPair, **fields: object) -> Records:
        """Sign a record that follows from how things stand."""
        usual = {
            "parents": (self.all[-2:][0].id, self.all[-1].id),
            "sequence": self.ledger.next_sequence(signer.public_key),
            "issued_at": self.clock.now_us(),
            "valid_for": 60,
        }
        return signing.signed(build, signer, usual=usual, **fields)

    def pay(self, payer: KeyPair, payee: bytes, amount: int) -> None:
        """Let somebody pay who does not ask the wallet."""
        record = self.sign(transfer, payer, target=payee, amount=amount)
        assert self.apply(record.reshape(1)).verdict is Verdict.ACCEPTED

    def apply(self, records: Records) -> Answer:
        """Judge one record."""
        (answer,) = self._judge(records)
        return answer
