"""The signature engine `lanes`: fast, with libsodium to confirm rejections.

libsodium also checks some of the accepted signatures. So an error in the vector code cannot reject
a valid signature, and an error that accepts invalid ones is found sooner or later. If the two
disagree, `ledger_core.engine_choice` stops using this engine.
"""

import hashlib
import threading
from collections.abc import Callable

import numpy as np
import numpy.typing as npt
from nacl import bindings

from ledger_core.engines.lanes.layout import INSTRUCTIONS
from ledger_core.engines.lanes.verifier import Verifier
from ledger_core.records import Bytes
from ledger_core.signatures import check_keys_by_sodium, verify_by_sodium

Mask = npt.NDArray[np.bool_]


class LanesEngine:
    """Verifies signatures with vector instructions, and lets libsodium check some of the results.

    Args:
        on_disagreement: Called with one sentence if the vector engine and libsodium disagree. The
            call comes from the thread that verifies.
        recheck_every: libsodium checks one in this many accepted signatures again, on average.
        table_bytes: Memory limit for the precomputed tables (combs) of keys. [bytes]
    """

    def __init__(
        self,
        *,
        on_disagreement: Callable[[str], None],
        recheck_every: int,
        table_bytes: int,
    ) -> None:
        assert recheck_every > 0, "a share of the acceptances is checked again"
        self.verifier = Verifier(table_bytes=table_bytes)
        """The vector engine without the checks by libsodium."""
        self.instructions = INSTRUCTIONS.name
        """Name of the instruction set, see `instruction_sets`."""
        self.rechecked = 0
        """The number of signatures that libsodium has checked again."""
        self._on_disagreement = on_disagreement
        self._recheck_every = recheck_every
        self._lock = threading.Lock()
        self._wait = self._next_wait() - 1

    def verify(self, public_keys: Bytes, messages: Bytes, signatures: Bytes) -> Mask:
        """Verify signatures over messages of equal length.

        Returns:
            Whether each signature is valid, bool, shape (n,). If the vector engine and libsodium
            disagree about any signature, all results come from libsodium.
        """
        good = self.verifier.verify(public_keys, messages, signatures)
        rows = self._choose_for_recheck(good)
        if not len(rows):
            return good
        batch = public_keys, messages, signatures
        truth = verify_by_sodium(*(array[rows] for array in batch))
        differing = rows[truth != good[rows]]
        if not len(differing):
            return good
        row = int(differing[0])
        self._on_disagreement(
            _disagreement_text(*(array[row].tobytes() for array in batch), is_good=bool(good[row]))
        )
        return verify_by_sodium(*batch)

    def check_keys(self, public_keys: Bytes) -> Mask:
        """Return whether each key can belong to an account, shape (n,).

        libsodium checks the results as in `verify`.
        """
        if len(public_keys) == 1:  # one takes as long as a whole vector, longer than libsodium
            return check_keys_by_sodium(public_keys)
        good = self.verifier.check_keys(public_keys)
        rows = self._choose_for_recheck(good)
        if not len(rows):
            return good
        differing = rows[check_keys_by_sodium(public_keys[rows]) != good[rows]]
        if not len(differing):
            return good
        key = public_keys[differing[0]].tobytes().hex()
        verdicts = ("invalid", "valid")
        self._on_disagreement(
            f"The engine 'lanes' found the key {key} {verdicts[int(good[differing[0]])]} for an"
            f" account, and libsodium found it {verdicts[int(not good[differing[0]])]}: libsodium"
            " checks from now on. Check the stored ledger with `tangleway ledger verify DIR"
            " --engine sodium`, and report this."
        )
        return check_keys_by_sodium(public_keys)

    def _choose_for_recheck(self, good: Mask) -> npt.NDArray[np.intp]:
        """Return the indexes of the results that libsodium must check again.

        These are all rejections, and some randomly chosen acceptances.
        """
        rejected = np.flatnonzero(~good)
        accepted = np.flatnonzero(good)
        with self._lock:
            chosen = []
            self._wait -= len(accepted)
            while self._wait < 0:
                chosen.append(len(accepted) + self._wait)
                self._wait += self._next_wait()
            self.rechecked += len(chosen)
        return np.concatenate([rejected, accepted[chosen]]) if chosen else rejected

    def _next_wait(self) -> int:
        """Return how many accepted signatures follow until libsodium checks one again.

        This is a random number; its average is `recheck_every`.
        """
        number = int.from_bytes(bindings.randombytes(8), "little")
        return 1 + number % (2 * self._recheck_every - 1)


def _disagreement_text(key: bytes, message: bytes, signature: bytes, *, is_good: bool) -> str:
    """Describe a signature on which the vector engine and libsodium disagree.

    All data in the description is public.
    """
    verdicts = ("good", "bad") if is_good else ("bad", "good")
    return (
        f"The engine 'lanes' found a signature {verdicts[0]} that libsodium finds {verdicts[1]}"
        f" (key {key.hex()}, signature {signature.hex()}, message of {len(message)} bytes with"
        f" SHA-256 {hashlib.sha256(message).hexdigest()}): libsodium verifies from now on. Check"
        " the stored ledger with `tangleway ledger verify DIR --engine sodium`, and report"
        " this."
    )
