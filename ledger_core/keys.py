"""Ed25519 key pairs: each is an identity, and its public key is the account.

Single signatures are also verified here, with the verdicts of libsodium; for batches see
`ledger_core.signatures`.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import lru_cache
from typing import Self, TypeAlias

from nacl import bindings
from nacl.exceptions import BadSignatureError, CryptoError

from ledger_core.errors import BatchError, KeyFormatError
from ledger_core.record_form import as_bytes, as_id

KEY_SIZE = 32
"""Length of a public key and of the seed of a key pair. [bytes]"""

SIGNATURE_SIZE = 64
"""Length of a signature. [bytes]"""

KNOWN_KEYS_MAX = 4_096
"""Maximum number of keys that are remembered as valid, so that the keys of regular partners are not
checked repeatedly."""

_PRIME: int = 2**255 - 19
"""The modulus of the curve's coordinates."""

_SIGN_BIT = 1 << 255

Witness: TypeAlias = Callable[[bytes, bytes, bytes], None]
"""A function that is called for each signature, with the public key, the message and the
signature."""

_WITNESSES: list[Witness] = []
"""Functions that are called for each signature that this process makes."""


class KeyPair:
    """An Ed25519 key pair, to sign messages.

    Create one with `generate` or `from_seed`. Its text form never contains the secret, so it may
    appear in a log or a traceback.

    >>> KeyPair.from_seed(bytes(32)).public_key.hex()[:16]
    '3b6a27bcceb6a42d'
    """

    __slots__ = ("_public_key", "_secret_key")

    def __init__(self, seed: bytes) -> None:
        """Create the key pair that belongs to a seed.

        Args:
            seed: 32 secret random bytes.

        Raises:
            KeyFormatError: When the seed is not 32 bytes long.
        """
        _check_size(seed, "seed")
        self._public_key, self._secret_key = bindings.crypto_sign_seed_keypair(bytes(seed))

    @classmethod
    def generate(cls) -> Self:
        """Create a new random key pair.

        >>> KeyPair.generate() == KeyPair.generate()
        False
        """
        return cls(bindings.randombytes(KEY_SIZE))

    @classmethod
    def from_seed(cls, seed: bytes) -> Self:
        """Return the key pair that belongs to a seed.

        Args:
            seed: 32 secret random bytes.

        Raises:
            KeyFormatError: When the seed is not 32 bytes long.

        >>> KeyPair.from_seed(bytes(32)) == KeyPair.from_seed(bytes(32))
        True
        """
        return cls(seed)

    @property
    def public_key(self) -> bytes:
        """The public key, 32 bytes; it also identifies the owner's account."""
        return self._public_key

    @property
    def seed(self) -> bytes:
        """The secret seed of the key pair, 32 bytes. Store it only in a key file."""
        return self._secret_key[:KEY_SIZE]

    def sign(self, message: bytes) -> bytes:
        """Sign a message.

        Args:
            message: The message, of any length.

        Returns:
            The signature, 64 bytes, without the message; the same message always gives the same
            signature.

        >>> len(KeyPair.from_seed(bytes(32)).sign(b"hello"))
        64
        """
        signature = bindings.crypto_sign(bytes(message), self._secret_key)[:SIGNATURE_SIZE]
        for witness in _WITNESSES:
            witness(self._public_key, bytes(message), signature)
        return signature

    def curve_secret_key(self) -> bytes:
        """Return the X25519 secret key, 32 bytes, that encrypts this identity's connections.

        >>> len(KeyPair.from_seed(bytes(32)).curve_secret_key())
        32
        """
        return bindings.crypto_sign_ed25519_sk_to_curve25519(self._secret_key)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, KeyPair) and self._public_key == other.public_key

    def __hash__(self) -> int:
        return hash(self._public_key)

    def __repr__(self) -> str:
        return f"KeyPair({self._public_key.hex()})"


@contextmanager
def witnessed_signing(witness: Witness) -> Iterator[None]:
    """Call a function for each signature that this process makes during a `with` block.

    Args:
        witness: The function to call.

    >>> told = []
    >>> with witnessed_signing(lambda *signed: told.append(signed)):
    ...     signature = KeyPair.from_seed(bytes(32)).sign(b"hello")
    >>> told == [(KeyPair.from_seed(bytes(32)).public_key, b"hello", signature)]
    True
    """
    _WITNESSES.append(witness)
    try:
        yield
    finally:
        _WITNESSES.remove(witness)


def is_account_key(public_key: bytes) -> bool:
    """Return whether a key can belong to an account.

    The key must be a point of the prime-order subgroup, in its canonical encoding. For all other
    keys, signature libraries disagree, and if two nodes disagree, the ledger forks.

    Raises:
        KeyFormatError: When it is not 32 bytes long.

    >>> is_account_key(KeyPair.from_seed(bytes(32)).public_key), is_account_key(bytes(32))
    (True, False)
    """
    _check_size(public_key, "public key")
    return _is_point_of_subgroup(bytes(public_key))


@lru_cache(KNOWN_KEYS_MAX)
def _is_point_of_subgroup(public_key: bytes) -> bool:
    return bindings.crypto_core_ed25519_is_valid_point(public_key)


@lru_cache(KNOWN_KEYS_MAX)
def _curve_form(public_key: bytes) -> bytes:
    return bindings.crypto_sign_ed25519_pk_to_curve25519(public_key)


def curve_public_key(public_key: bytes) -> bytes:
    """Return the X25519 public key that belongs to an Ed25519 public key.

    The X25519 key encrypts connections. So a client that knows an agent's Ed25519 key, for example
    from a signed advert, can be sure that it connects to this agent.

    Returns:
        The X25519 public key, 32 bytes.

    Raises:
        KeyFormatError: When the bytes are not an Ed25519 public key.

    >>> curve_public_key(KeyPair.from_seed(bytes(32)).public_key).hex()[:16]
    '5bf55c73b82ebe22'
    """
    _check_size(public_key, "public key")
    try:
        return _curve_form(bytes(public_key))
    except CryptoError as error:
        raise KeyFormatError(
            f"{bytes(public_key).hex()} is not an Ed25519 public key: ask its owner for the"
            " right one."
        ) from error


@lru_cache(KNOWN_KEYS_MAX)
def accounts_of_curve_key(curve_key: bytes) -> tuple[bytes, ...]:
    """Return the two Ed25519 public keys whose `curve_public_key` can be an X25519 key.

    They differ only in their sign, so one secret signs for both. They are not checked. libsodium
    lacks this direction of the map in RFC 7748, section 4.1.

    >>> account = KeyPair.from_seed(bytes(32)).public_key
    >>> account in accounts_of_curve_key(curve_public_key(account))
    True
    """
    u = int.from_bytes(curve_key, "little") & ~_SIGN_BIT  # X25519 ignores that bit.
    if u == _PRIME - 1:  # No point belongs to it.
        return ()
    y = (u - 1) * pow(u + 1, -1, _PRIME) % _PRIME
    return y.to_bytes(KEY_SIZE, "little"), (y | _SIGN_BIT).to_bytes(KEY_SIZE, "little")


def _check_size(value: object, name: str) -> None:
    key = value if isinstance(value, bytes | list | tuple) else as_id(value, name, KeyFormatError)
    if len(key) != KEY_SIZE:
        raise KeyFormatError(
            f"A {name} must have {KEY_SIZE} bytes, not {len(key)}: copy all of it."
        )


VerifyOne = Callable[[bytes, bytes, bytes], bool]
"""A function that returns whether a signature is valid, given the public key, the message and the
signature."""


def is_signed(signed: bytes, public_key: bytes) -> bool:
    """Return whether a signature is valid, according to libsodium.

    Args:
        signed: The signature, followed by the signed message.
        public_key: Ed25519 public key, 32 bytes.
    """
    try:
        bindings.crypto_sign_open(signed, public_key)
    except BadSignatureError:
        return False
    return True


def verify_one_by_sodium(public_key: bytes, message: bytes, signature: bytes) -> bool:
    """Verify one signature, see `verify_signature`."""
    return is_signed(signature + message, public_key)


_VERIFYING: list[VerifyOne] = [verify_one_by_sodium]
"""Functions that verify single signatures; the last one in the list is used."""


def verify_signature(public_key: bytes, message: bytes, signature: bytes) -> bool:
    """Verify a single signature.

    Args:
        public_key: Ed25519 public key, 32 bytes.
        message: The signed message, of any length.
        signature: The signature without the message, 64 bytes.

    Raises:
        BatchError: When the key or the signature has the wrong length.

    >>> from ledger_core.keys import KeyPair
    >>> pair = KeyPair.from_seed(bytes(32))
    >>> verify_signature(pair.public_key, b"hello", pair.sign(b"hello"))
    True
    """
    if {type(public_key), type(message), type(signature)} != {bytes}:
        public_key = as_id(public_key, "public key", BatchError)
        message = as_bytes(message, "message", BatchError)
        signature = as_bytes(signature, "signature", BatchError)
    if len(public_key) != KEY_SIZE or len(signature) != SIGNATURE_SIZE:
        raise BatchError(
            f"Expected a key of {KEY_SIZE} and a signature of {SIGNATURE_SIZE} bytes, not of "
            f"{len(public_key)} and {len(signature)}: give only their raw bytes."
        )
    return _VERIFYING[-1](public_key, message, signature)


@contextmanager
def verified_by(verify_one: VerifyOne) -> Iterator[None]:
    """Use a different function to verify single signatures during a `with` block.

    Args:
        verify_one: The function; it must give the same verdicts as libsodium.

    >>> with verified_by(lambda *_: True):
    ...     verify_signature(bytes(32), b"hello", bytes(64))
    True
    """
    _VERIFYING.append(verify_one)
    try:
        yield
    finally:
        _VERIFYING.remove(verify_one)
