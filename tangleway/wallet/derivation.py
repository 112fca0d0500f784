"""Derives any number of keys from one seed (SLIP-0010, Ed25519).

Ed25519 only allows hardened derivation: the key of one account does not reveal the keys of other
accounts. So a key stolen from a vehicle endangers only the vehicle's account. The standard consists
of two HMACs. It is implemented here, because all libraries that offer it also contain tools for
many other blockchains. Tests check it against the published test vectors.
"""

import hashlib
import hmac
from collections.abc import Iterable

from ledger_core import KeyPair
from tangleway.wallet.errors import PathError
from tangleway.wallet.words import Seed

HARDENED = 1 << 31
"""Offset for hardened derivation: it is added to each number of a path, which must be lower."""

PURPOSE = 44
"""First number of paths in BIP-44."""

COIN_TYPE = int.from_bytes(b"TWAY")
"""Tangleway's number in SLIP-0044's list of coins: 1415004505. It is not registered, but consists
of four letters, so it is far from all registered numbers."""

CHAIN = 0
"""The fourth number of paths. In BIP-44, 1 is for change, which a ledger with accounts does not
need."""

_CURVE = b"ed25519 seed"
"""SLIP-0010's name of the curve."""

_KEY_SIZE = 32


class Branch:
    """A key, and the chain code that derives its children; neither is ever shown.

    Args:
        key: Secret key, 32 bytes.
        chain_code: 32 bytes.
    """

    __slots__ = ("_chain_code", "_key")

    def __init__(self, key: bytes, chain_code: bytes) -> None:
        assert len(key) == len(chain_code) == _KEY_SIZE, "both are halves of one hash"
        self._key = key
        self._chain_code = chain_code

    @classmethod
    def root(cls, seed: bytes) -> "Branch":
        """Return the root of all branches.

        Args:
            seed: 16 to 64 random bytes.
        """
        return cls._from_hmac(_CURVE, seed)

    def child(self, number: int) -> "Branch":
        """Return the child key with a number, by hardened derivation.

        Args:
            number: The child's number, 0 to 2³¹ - 1; the offset for hardening is added here.

        Raises:
            PathError: The number is out of range.
        """
        if not 0 <= number < HARDENED:
            raise PathError(f"{number} is outside the range of 0 to 2147483647.")
        step = (number + HARDENED).to_bytes(4, "big")
        return self._from_hmac(self._chain_code, b"\0" + self._key + step)

    def descendant(self, path: Iterable[int]) -> "Branch":
        """Return the branch at the end of a relative path.

        Args:
            path: Numbers, each 0 to 2³¹ - 1.

        Raises:
            PathError: A number is out of range.
        """
        branch = self
        for number in path:
            branch = branch.child(number)
        return branch

    def key_pair(self) -> KeyPair:
        """Return the key pair of this branch."""
        return KeyPair.from_seed(self._key)

    @property
    def chain_code(self) -> bytes:
        """The code from which the keys of children are derived, 32 bytes.

        It is as secret as the key.
        """
        return self._chain_code

    @classmethod
    def _from_hmac(cls, key: bytes, data: bytes) -> "Branch":
        digest = hmac.new(key, data, hashlib.sha512).digest()
        return cls(digest[:_KEY_SIZE], digest[_KEY_SIZE:])

    def __repr__(self) -> str:
        return "Branch(hidden)"


def account_path(purse: int, index: int) -> tuple[int, ...]:
    """Return the path of an account: m / 44' / coin' / purse' / 0' / index'.

    Args:
        purse: Part of the wallet, called account in BIP-44; each vehicle has its own.
        index: Account in this part: 0 is the main one, the others are for one trip each.

    >>> account_path(0, 3)
    (44, 1415004505, 0, 0, 3)
    """
    return PURPOSE, COIN_TYPE, purse, CHAIN, index


def path_text(path: Iterable[int]) -> str:
    """Return a path as text.

    >>> path_text(account_path(0, 3))
    "m/44'/1415004505'/0'/0'/3'"
    """
    return "/".join(["m", *(f"{number}'" for number in path)])


def derive(seed: Seed, path: Iterable[int]) -> KeyPair:
    """Return the key pair at the end of a path.

    Args:
        path: Numbers, each 0 to 2³¹ - 1.

    Raises:
        PathError: A number is out of range.
    """
    return Branch.root(seed.secret).descendant(path).key_pair()
