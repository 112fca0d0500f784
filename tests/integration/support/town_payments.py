"""A wallet that pays all the time, and judges a town's machines by its own record."""

from hashlib import sha256

from ledger_core import KeyPair, TanglewayError
from tangleway.node import LedgerClient
from tangleway.operations.folders.network_folder import KnownNetwork
from tangleway.runtime import SystemClock
from tangleway.settings import read_key
from tangleway.wallet import Teller
from tests.support.patience import PATIENCE_S, until

INTERVAL_S = 0.3

RECORD_BYTES = 256


def payee(number):
    """Each payment has a payee of its own, by which the judge finds it."""
    return KeyPair.from_seed(sha256(str(number).encode()).digest()).public_key


def faults(acknowledged, attempts, log):
    """Return what is wrong with the bytes of a log.

    Args:
        acknowledged: The position of each acknowledged payment, by its number.
    """
    found = []
    for number in range(attempts):
        key = payee(number)
        if log.count(key) > 1:
            found.append(f"payment {number} is doubled")
        if number in acknowledged and log.find(key) // RECORD_BYTES != acknowledged[number]:
            found.append(f"payment {number} is {'moved' if key in log else 'lost'}")
    return found


class Payer:
    def __init__(self, machines):
        self._machines = machines
        self.attempts = 0
        self.acknowledged = {}

    async def keep_paying(self):
        town = self._machines.town
        node, key = KnownNetwork.read(town).node, read_key(town / "treasury.key")
        async with LedgerClient(
            node.endpoint, node_key=node.key, timeout_s=PATIENCE_S, key_pair=key
        ) as client:
            while True:
                number, self.attempts = self.attempts, self.attempts + 1
                try:
                    paid = await Teller(client, network="street").pay(key, payee(number), 10**6)
                    self.acknowledged[number] = paid.position
                except TanglewayError as error:
                    print(f"payment {number}: {error}")  # noqa: T201 (shown if the test fails)
                await SystemClock().sleep(INTERVAL_S)

    async def has_paid(self):
        """Wait until three payments that begin from now on are acknowledged."""
        first = self.attempts
        await until(lambda: sum(each >= first for each in self.acknowledged) >= 3, "payments")

    async def check(self, *, among):
        """Check that some machines' databases have each acknowledged payment once, in its place."""
        log_of = self._machines.log
        end = (max(self.acknowledged.values()) + 1) * RECORD_BYTES
        for number in among:
            await until(lambda number=number: len(log_of(number)) >= end, "replication")
            assert faults(self.acknowledged, self.attempts, log_of(number)) == []
