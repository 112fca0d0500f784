"""Policies: which log and validators to trust, and how many must sign before a payment is final.

*How many must sign.* There are n validators. Up to f of them may be dishonest and sign anything. q
signatures are required. Two conditions determine q:

- Two different histories must never both be final. Two sets of q validators have at least 2q - n in
  common. One of these must be honest, because an honest validator never signs two histories. So
  2q - n ≥ f + 1.
- Payments must become final even if the f dishonest validators do not sign. So q ≤ n - f.

Both are possible only if n ≥ 3f + 1. `quorum_size` takes the largest such f and then the smallest
q. With three validators, q is 2, which tolerates one crash but no dishonest validator; with four, q
is 3, which tolerates one crash or one dishonest validator. With a quorum of less than half, two
different histories could both look final.
"""

from collections.abc import Mapping
from dataclasses import dataclass

from ledger_core.errors import PolicyError, QuorumError
from ledger_core.proofs.checkpoints import Checkpoint, open_checkpoint, verify_cosignature
from ledger_core.proofs.notes import Note, SignatureType, VerifierKey

SNAPSHOT_EVERY = 262_144
"""Number of records between two snapshots: 64 MiB, which a starting node replays within seconds.
Even with a million accounts, writing a snapshot this rarely costs almost nothing."""


def quorum_size(validators: int) -> int:
    """Return how many validators must sign, to tolerate as many dishonest ones as possible.

    Args:
        validators: The number of validators; without any, the result is 0.

    >>> [quorum_size(count) for count in range(1, 8)]
    [1, 2, 2, 3, 4, 4, 5]
    """
    liars = max(0, validators - 1) // 3
    return (validators + liars) // 2 + 1 if validators else 0


@dataclass(frozen=True, slots=True)
class Policy:
    """The log and the validators that a client trusts, and how many of these must sign."""

    log: VerifierKey
    """The log's key; its name is the origin."""

    validators: tuple[VerifierKey, ...] = ()

    quorum: int = 0
    """Number of validators that must sign. It is 0 only if there are no validators, so that the log
    alone is trusted."""

    snapshot_every: int = SNAPSHOT_EVERY
    """Interval between snapshots. When a batch makes the log's size reach or pass a multiple of
    this number, every node takes a snapshot at the end of that batch. [records]"""

    def __post_init__(self) -> None:
        if self.snapshot_every < 1:
            raise PolicyError(
                f"snapshot_every = {self.snapshot_every} is too low: choose at least 1 transaction."
            )
        if self.log.signature_type is not SignatureType.ED25519:
            raise PolicyError("The log's key is a key for cosignatures: use the log's own key.")
        for key in self.validators:
            if key.signature_type is not SignatureType.COSIGNATURE:
                raise PolicyError(f"The key of {key.name} is not a key for cosignatures (type 4).")

        keys = [key.public_key for key in (self.log, *self.validators)]
        names = [key.name for key in self.validators]
        if len(set(keys)) < len(keys) or len(set(names)) < len(names):
            raise PolicyError(
                "The policy has a name or key twice, but each validator has one vote: delete one."
            )

        quorum_min = 1 if self.validators else 0
        if not quorum_min <= self.quorum <= len(self.validators):
            raise PolicyError(
                f"A quorum of {self.quorum} is impossible with {len(self.validators)}"
                f" validators: use {quorum_size(len(self.validators))}."
            )

    def takes_snapshot(self, before: int, after: int) -> bool:
        """Return whether nodes take a snapshot at the end of a batch.

        Args:
            before: The number of records before the batch.
            after: The number of records after the batch.

        >>> from ledger_core.proofs.checkpoints import log_key
        >>> from ledger_core.keys import KeyPair
        >>> log = log_key("berlin", KeyPair.from_seed(bytes(32)).public_key)
        >>> policy = Policy(log, snapshot_every=100)
        >>> policy.takes_snapshot(98, 100), policy.takes_snapshot(100, 199)
        (True, False)
        """
        return after // self.snapshot_every > before // self.snapshot_every

    def encode(self) -> str:
        r"""Return the policy in the format C2SP tlog-policy, for other projects' tools.

        >>> from ledger_core.proofs.checkpoints import log_key
        >>> from ledger_core.keys import KeyPair
        >>> Policy(log_key("berlin", KeyPair.from_seed(bytes(32)).public_key)).encode()[-12:]
        'quorum none\n'
        """
        labels = [f"validator-{number}" for number in range(1, 1 + len(self.validators))]
        witnesses = (
            f"witness {label} {key.encode()}"
            for label, key in zip(labels, self.validators, strict=True)
        )
        group = f"group validators {self.quorum} {' '.join(labels)}"
        rule = [group, "quorum validators"] if labels else ["quorum none"]
        return "\n".join([f"log {self.log.encode()}", *witnesses, *rule]) + "\n"


@dataclass(frozen=True, slots=True)
class CosignedCheckpoint:
    """A checkpoint with the log's signature, and the validators that have signed it."""

    checkpoint: Checkpoint
    """The signed checkpoint."""

    signed_at_s: Mapping[str, int]
    """The time of each validator's signature, by the validator's name. [s since the Unix epoch]"""

    missing: tuple[str, ...]
    """Names of the validators that have not signed, in the policy's order."""


def check_checkpoint(note: Note, policy: Policy) -> CosignedCheckpoint:
    """Verify all signatures by known keys, and return which validators have signed so far.

    Args:
        note: The signed checkpoint, from any source.
        policy: The log and validators to trust. Other signatures are ignored.

    Raises:
        NoteSignatureError: When the log has not signed, or a signature of a known key is forged.
        CheckpointFormatError: When it is not a checkpoint of this log.

    >>> from ledger_core.proofs.checkpoints import log_key, sign_checkpoint
    >>> from ledger_core.proofs.checkpoints import validator_key
    >>> from ledger_core.keys import KeyPair
    >>> log, city = KeyPair.from_seed(bytes(32)), KeyPair.from_seed(bytes([1]) * 32)
    >>> note = sign_checkpoint(log, Checkpoint("tangleway/berlin", 7, bytes(32)))
    >>> validators = (validator_key("city", city.public_key),)
    >>> policy = Policy(log_key("berlin", log.public_key), validators, 1)
    >>> check_checkpoint(note, policy).missing
    ('city',)
    """
    checkpoint = open_checkpoint(note, policy.log)
    signed_at_s = {
        key.name: max(verify_cosignature(note, key, signature) for signature in signatures)
        for key in policy.validators
        if (signatures := note.signatures_of(key))
    }
    missing = (key.name for key in policy.validators if key.name not in signed_at_s)
    return CosignedCheckpoint(checkpoint, signed_at_s, tuple(missing))


def verify_checkpoint(note: Note, policy: Policy) -> CosignedCheckpoint:
    """Verify that a checkpoint is final: signed by the log and by a quorum of validators.

    Args:
        note: The signed checkpoint, from any source.
        policy: The log and validators to trust. Other signatures are ignored.

    Raises:
        NoteSignatureError: When the log has not signed, or a signature of a known key is forged.
        CheckpointFormatError: When it is not a checkpoint of this log.
        QuorumError: When too few validators have signed.

    >>> from ledger_core.proofs.checkpoints import log_key, sign_checkpoint
    >>> from ledger_core.keys import KeyPair
    >>> pair = KeyPair.from_seed(bytes(32))
    >>> note = sign_checkpoint(pair, Checkpoint("tangleway/berlin", 7, bytes(32)))
    >>> verify_checkpoint(note, Policy(log_key("berlin", pair.public_key))).checkpoint.size
    7
    """
    cosigned = check_checkpoint(note, policy)
    if len(cosigned.signed_at_s) < policy.quorum:
        raise QuorumError(
            signed=tuple(cosigned.signed_at_s), missing=cosigned.missing, quorum=policy.quorum
        )
    return cosigned
