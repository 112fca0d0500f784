"""Checks a copy of a transaction with the ledger's own verifiers, to show what a forgery breaks.

The dashboard and a run's page both show these results. The ledger itself is never touched.
"""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from ledger_core import (
    ID_SIZE,
    SIGNED_SIZE,
    SUPPLY_MAX,
    TOKEN,
    Frontier,
    id_of_record,
    parse_records,
    verify_signature,
)
from tangleway.negotiation import count

FORGED_FACTOR = 10
"""How many times the true amount a forged copy pays."""

DIGITS = 8
"""Number of digits that are shown of a hash."""

NO_VALIDATORS = "cannot be shown: no validators sign this ledger"
NOT_FINAL = "cannot be shown yet: no quorum has signed this transaction"


class SignedTree(NamedTuple):
    """A checkpoint that a quorum has signed, and what is needed to compute its root again."""

    root: bytes
    ids: Sequence[bytes]
    """The ids of the last transactions that it covers, in order."""
    earlier: bytes = Frontier().encode()
    """The encoded `Frontier` of all transactions before those."""

    def root_with(self, old_id: bytes, new_id: bytes) -> bytes:
        """Return the root of the tree in which one transaction is replaced."""
        tree = Frontier.decode(self.earlier)
        ids = b"".join(new_id if each == old_id else each for each in self.ids)
        tree.append(np.frombuffer(ids, np.uint8).reshape(-1, ID_SIZE))
        return tree.root()


class CopyCheck(NamedTuple):
    """The result of one check of a copy."""

    name: str
    holds: bool | None
    """None if the check is not possible."""
    value: str = ""
    """What was computed from the copy."""
    why: str = ""
    """Why the check fails, or is not possible."""


class Original(NamedTuple):
    """An accepted transaction, and what vouches for it."""

    id: bytes
    record: bytes
    signer: str
    """The name of its issuer."""
    children: int
    """Number of transactions that have `id` as a parent."""
    descendants: int
    """Number of transactions that refer to it, directly or through others."""
    tree: SignedTree | str
    """The validators' checkpoint, or why there is none."""

    @property
    def amount(self) -> int:
        """The true amount. [base units]"""
        return int(parse_records(self.record)["amount"][0])

    @property
    def forged_amount(self) -> int:
        """Another amount that the ledger's rules would allow. [base units]"""
        more = self.amount * FORGED_FACTOR or TOKEN
        return more if more <= SUPPLY_MAX else self.amount // FORGED_FACTOR

    def check_copy(self, amount: int) -> tuple[CopyCheck, CopyCheck, CopyCheck]:
        """Write an amount into a copy, and check its signature, its id and the checkpoint."""
        fields = parse_records(bytearray(self.record))
        fields["amount"] = amount
        copy = fields.tobytes()
        copy_id = id_of_record(copy)
        issuer = fields["issuer"].tobytes()

        signature = CopyCheck("signature", True, "valid")
        if not verify_signature(issuer, copy[:SIGNED_SIZE], copy[SIGNED_SIZE:]):
            signature = CopyCheck("signature", False, "invalid", f"not signed by {self.signer}")
        return signature, self._check_id(copy_id), self._check_tree(copy_id)

    def _check_id(self, copy_id: bytes) -> CopyCheck:
        if copy_id == self.id:
            return CopyCheck("id", True, _short(copy_id))
        why = "no later transaction refers to it yet"
        if self.children:
            refer = "refers" if self.children == 1 else "refer"
            why = f"{count(self.children, 'later one')} {refer} to the old id"
        return CopyCheck("id", False, _short(copy_id), why)

    def _check_tree(self, copy_id: bytes) -> CopyCheck:
        if isinstance(self.tree, str):
            return CopyCheck("checkpoint", None, why=self.tree)
        root = self.tree.root_with(self.id, copy_id)
        if root == self.tree.root:
            return CopyCheck("checkpoint", True, _short(root))
        return CopyCheck("checkpoint", False, _short(root), "the validators signed another root")


def _short(digest: bytes) -> str:
    return digest.hex()[:DIGITS]
