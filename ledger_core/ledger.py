"""The ledger that programs use: large batches switch it to the compiled engines."""

from ledger_core.engines.automatic import AUTOMATIC
from ledger_core.validator import BatchValidator


class Ledger(BatchValidator):
    """A ledger's state, to which batches of transactions are applied.

    Args:
        genesis: The genesis record, shape ().
        window: The number of latest ids to keep in memory.
        archive: Finds older ids; without an archive they are unknown.
        closed_holds: The number of closed holds to remember.
        judging: The engine for all batches. With None, small batches are checked by the plain
            rules, and large ones by the engine that was chosen for this process.

    Raises:
        GenesisError: When the record is not a valid genesis.
        BatchError: When the array does not have the dtype `RECORD`.

    >>> from ledger_core import KeyPair, genesis
    >>> pair = KeyPair.from_seed(bytes(32))
    >>> ledger = Ledger(genesis(pair, network=1, target=pair.public_key, amount=9, issued_at=0))
    >>> ledger.balance(pair.public_key), ledger.size
    (9, 1)
    """

    def _before_large_batch(self, size: int) -> None:
        AUTOMATIC.before_batch(size)
