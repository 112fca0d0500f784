"""The further keys that a client proves to a private ledger, beyond that of its connection."""

from secrets import token_bytes

from msgspec import UNSET, UnsetType

from ledger_core import KeyPair, curve_public_key
from tangleway.node.protocol import KEYRING_MAX, PROOFS_MAX, Keyring, ProveKeys, key_proof

KEYRING_ID_SIZE = 8


class OwnKeys:
    """A client's further keys, in the order in which it has got them.

    Args:
        connection: The key of its connection.
    """

    def __init__(self, connection: KeyPair) -> None:
        self._connection = connection
        self._id = b""
        self._keys: list[KeyPair] = []
        self._known = {connection}

    @property
    def keyring(self) -> Keyring | UnsetType:
        """What a question says about the keys."""
        return Keyring(self._id, len(self._keys)) if self._keys else UNSET

    def add(self, key_pair: KeyPair) -> None:
        """Add a key. If the keyring is full, a new one begins without the oldest keys."""
        if key_pair in self._known:
            return
        if len(self._keys) == KEYRING_MAX:
            self._keys = self._keys[KEYRING_MAX // 8 :]
            self._known = {self._connection, *self._keys}
            self._id = b""
        self._id = self._id or token_bytes(KEYRING_ID_SIZE)
        self._keys.append(key_pair)
        self._known.add(key_pair)

    def __len__(self) -> int:
        return len(self._keys)

    def proofs(self, number: int, *, start: int) -> ProveKeys:
        """Return the request with this number that proves the next keys from an index on."""
        start = min(start, len(self._keys) - 1)
        connection = curve_public_key(self._connection.public_key)
        proofs = tuple(
            (each.public_key, key_proof(each, connection=connection))
            for each in self._keys[start : start + PROOFS_MAX]
        )
        return ProveKeys(request=number, id=self._id, start=start, proofs=proofs)
