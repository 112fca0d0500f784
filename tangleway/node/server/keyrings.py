"""The further keys that clients have proved, beyond those of their connections.

A client numbers its keys, and each of its questions says how many it has. If the node knows fewer,
as after a restart, it refuses the question and the client sends the missing proofs. So the node may
forget a keyring at any time, and an answer never lacks an account's transactions unnoticed.
"""

from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass, field

from tangleway.basics.limits import PROVED_KEYS
from tangleway.node.errors import RequestRefusedError
from tangleway.node.protocol import KEYRING_MAX, Keyring, ProveKeys, RequestRefusal, is_key_proof

KEYRING_COST = 4
"""The memory of an empty keyring, counted in keys."""


@dataclass(slots=True)
class ProvedKeys:
    keys: set[bytes] = field(default_factory=set)
    auditors: tuple[bytes, ...] = ()
    """Those that were auditors when they were proved, so that no question searches all keys."""


class Keyrings:
    """Remembers proved keys; the keyring that was unused for the longest time makes room."""

    def __init__(self, is_auditor: Callable[[bytes], bool]) -> None:
        self._is_auditor = is_auditor
        self._rings: OrderedDict[tuple[bytes, bytes], ProvedKeys] = OrderedDict()
        self._size = 0

    def proved(self, sender: bytes, keyring: Keyring) -> ProvedKeys:
        """Return the keys that are proved so far; `sender` is the connection's CURVE key."""
        name = sender, keyring.id
        if name not in self._rings:
            return ProvedKeys()
        self._rings.move_to_end(name)
        return self._rings[name]

    def add(self, sender: bytes, request: ProveKeys) -> int:
        """Add keys unless earlier ones are missing, and return how many the keyring has.

        Raises:
            RequestRefusedError: A proof is invalid, or the keyring is full.
        """
        is_valid = request.start + len(request.proofs) <= KEYRING_MAX and all(
            is_key_proof(signature, account=account, connection=sender)
            for account, signature in request.proofs
        )
        if not is_valid:
            raise RequestRefusedError(
                RequestRefusal.MALFORMED_REQUEST,
                f"A key's proof is invalid, or there are over {KEYRING_MAX}: see"
                " docs/formats/node-protocol.md.",
            )

        name = sender, request.id
        ring = self._rings.get(name) or ProvedKeys()
        known = ring.keys
        if request.start != len(known):  # It is a repetition, or the keyring was forgotten.
            return len(known)
        new = {account for account, _ in request.proofs} - known
        self._size += len(new) + (0 if known else KEYRING_COST)
        known.update(new)
        ring.auditors += tuple(filter(self._is_auditor, new))
        self._rings[name] = ring
        self._rings.move_to_end(name)
        while self._size > PROVED_KEYS.most:
            self._size -= len(self._rings.popitem(last=False)[1].keys) + KEYRING_COST
        return len(known)
