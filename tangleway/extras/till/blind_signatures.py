"""Blind RSA signatures: the signer does not see the message, and cannot recognise it later.

This is RSABSSA-SHA384-PSS-Randomized of RFC 9474: the buyer encodes a message (RSASSA-PSS, RFC
8017), hides it with a random factor, has it signed, and removes the factor. The result is a normal
RSA signature with PSS that any library can verify.

Messages are never chosen by others: `Draft` derives prefix, salt and factor from a secret of 32
bytes, so a buyer creates exactly the same bytes again after a crash.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property, lru_cache
from hashlib import sha384, shake_256
from itertools import accumulate, count
from typing import Self

import gmpy2

from ledger_core.units import ceil_div
from tangleway.extras.till.errors import ForgedTokenError

BITS = 2_048
"""Length of a till's modulus, the minimum for security until 2030 (NIST SP 800-57)."""

EXPONENT = 65_537
"""The usual public exponent."""

PREFIX_SIZE = 32
"""Number of random bytes before each message, which make it unique. [bytes]"""

HASH_SIZE = 48
"""Length of a SHA-384 hash. [bytes]"""

SALT_SIZE = HASH_SIZE

PRIME_TESTS = 29
"""Rounds for each prime: GMP's Baillie-PSW test, which counts as 24, and five of Miller-Rabin; FIPS
186-4 requires four (table C.3)."""

PRIMES_KEPT = 32
"""Maximum number of cached primes, for tests and simulations that start the same till
repeatedly."""


@dataclass(frozen=True, slots=True)
class PublicKey:
    """The key that verifies signatures."""

    modulus: int
    """The product of two secret primes."""

    @property
    def size(self) -> int:
        """Length of the modulus and of each signature. [bytes]"""
        return (self.modulus.bit_length() + 7) // 8

    def encode(self) -> bytes:
        """Return the modulus as big-endian bytes."""
        return self.modulus.to_bytes(self.size, "big")

    @classmethod
    def decode(cls, encoded: bytes) -> Self:
        """Return the key with this modulus.

        Raises:
            ForgedTokenError: The modulus is too short to be safe.
        """
        modulus = int.from_bytes(encoded, "big")
        if modulus.bit_length() < BITS or not modulus % 2:
            raise ForgedTokenError(
                f"the till's key is invalid: it must be an odd number of at least {BITS} bits"
            )
        return cls(modulus)

    def check_number(self, encoded: bytes) -> int:
        """Return a hidden message or its signature as a number, after checking its size.

        Args:
            encoded: The big-endian bytes of a number below the modulus, as many as the modulus has.

        Raises:
            ForgedTokenError: The value is invalid.
        """
        number = int.from_bytes(encoded, "big")
        if len(encoded) != self.size or not 0 < number < self.modulus:
            raise ForgedTokenError(
                f"the number to sign is invalid: it must have {self.size} bytes, and be below the"
                " till's key"
            )
        return number

    def is_signed(self, message: bytes, signature: bytes) -> bool:
        """Return whether a signature over a message is valid.

        Args:
            message: The message with its prefix.
            signature: The signature, as long as the modulus.
        """
        number = int.from_bytes(signature, "big")
        if len(signature) != self.size or number >= self.modulus:
            return False
        encoded = int(gmpy2.powmod(number, EXPONENT, self.modulus))
        return _is_encoding(message, encoded, bits=self.modulus.bit_length() - 1)


@dataclass(frozen=True)
class SecretKey:
    """The signing key: two primes."""

    first: int
    """One prime."""
    second: int
    """The other prime."""

    @classmethod
    def derive(cls, secret: bytes, *, bits: int = BITS) -> Self:
        """Derive the key from a secret, so that only the secret must be stored.

        Args:
            secret: 32 secret bytes.
            bits: Length of the key's modulus.
        """
        return cls(*(_derive_prime(secret + name, bits // 2) for name in (b"first", b"second")))

    @cached_property
    def public(self) -> PublicKey:
        """The matching public key."""
        return PublicKey(self.first * self.second)

    @cached_property
    def _secret_exponent(self) -> int:
        return pow(EXPONENT, -1, math.lcm(self.first - 1, self.second - 1))

    @cached_property
    def _inverse_of_second(self) -> int:
        """The inverse of the second prime, modulo the first one."""
        return pow(self.second, -1, self.first)

    def sign(self, blinded: bytes) -> bytes:
        """Sign a hidden message; the same bytes always give the same answer.

        Args:
            blinded: A number below the modulus, with the same length.

        Raises:
            ForgedTokenError: The message is invalid.
        """
        number = self.public.check_number(blinded)
        signed = self._raise_to_secret_exponent(number)
        if gmpy2.powmod(signed, EXPONENT, self.public.modulus) != number:
            # Never return a wrong result: it would reveal the primes.
            raise ArithmeticError(
                "this machine computed a wrong blind signature: check its hardware"
            )
        return signed.to_bytes(self.public.size, "big")

    def _raise_to_secret_exponent(self, number: int) -> int:
        """Return the number raised to the secret exponent, in constant time, using both primes."""
        first, second = (
            int(gmpy2.powmod_sec(number % prime, self._secret_exponent % (prime - 1), prime))
            if number % prime
            else 0
            for prime in (self.first, self.second)
        )
        return second + self.second * (self._inverse_of_second * (first - second) % self.first)


@dataclass(frozen=True, slots=True)
class Draft:
    """An unsigned message, and the factor that hides it; both are derived from one secret."""

    key: PublicKey
    """The signer's key."""
    message: bytes
    """The message to sign, prefix included."""
    salt: bytes
    """The salt of the message's encoding."""
    factor: int
    """The factor that hides the message."""

    @classmethod
    def derive(cls, key: PublicKey, secret: bytes, *, text: bytes) -> Self:
        """Derive a draft from a secret.

        Args:
            key: The signer's key.
            secret: 32 secret bytes, used for nothing else.
            text: The message after its prefix.
        """
        # The factor gets 16 more bytes than the modulus has, so that all values are equally likely.
        stream = shake_256(b"tangleway token 1\n" + key.encode() + secret).digest(
            PREFIX_SIZE + SALT_SIZE + key.size + 16
        )
        prefix = stream[:PREFIX_SIZE]
        rest = stream[PREFIX_SIZE:]
        salt = rest[:SALT_SIZE]
        factor = int.from_bytes(rest[SALT_SIZE:], "big")
        return cls(key, prefix + text, salt, factor % key.modulus)

    def blind(self) -> bytes:
        """Return the hidden form of the message, for the signer."""
        modulus = self.key.modulus
        encoded = _encode(self.message, self.salt, bits=modulus.bit_length() - 1)
        hidden = encoded * int(gmpy2.powmod(self.factor, EXPONENT, modulus)) % modulus
        return hidden.to_bytes(self.key.size, "big")

    def finish(self, answer: bytes) -> bytes:
        """Return the signature over the message.

        Args:
            answer: The signer's answer to the hidden message.

        Raises:
            ForgedTokenError: The result is not a valid signature.
        """
        (signature,) = finish_all([self], [answer])
        return signature


def finish_all(drafts: Sequence[Draft], answers: Sequence[bytes]) -> list[bytes]:
    """Return the signatures over several messages, with only one modular inversion.

    Args:
        drafts: The messages, all for the same key.
        answers: The signer's answers, in order.

    Raises:
        ForgedTokenError: An answer is not a valid signature.
    """
    if not drafts:
        return []
    key = drafts[0].key
    modulus = key.modulus
    products = list(accumulate((each.factor for each in drafts), lambda a, b: a * b % modulus))
    inverse = int(gmpy2.invert(products[-1], modulus))

    # `inverse` is that of all factors up to this one, and `before` the product of the earlier ones.
    signatures = []
    for index in reversed(range(len(drafts))):
        before = products[index - 1] if index else 1
        number = key.check_number(answers[index]) * inverse * before % modulus
        inverse = inverse * drafts[index].factor % modulus
        signature = number.to_bytes(key.size, "big")
        if not key.is_signed(drafts[index].message, signature):
            raise ForgedTokenError("the till's signature does not fit the request")
        signatures.append(signature)
    return signatures[::-1]


@lru_cache(maxsize=PRIMES_KEPT)
def _derive_prime(secret: bytes, bits: int) -> int:
    """Derive a prime from a secret; its highest bits are set, for a modulus of full length."""
    for attempt in count():
        stream = shake_256(b"tangleway till 1\n" + attempt.to_bytes(4, "big") + secret)
        number = int.from_bytes(stream.digest(bits // 8), "big") | 0b11 << bits - 2 | 1
        if math.gcd(number - 1, EXPONENT) == 1 and gmpy2.is_prime(number, PRIME_TESTS):
            return number
    raise AssertionError  # There are always enough primes.


def _derive_mask(seed: bytes, size: int) -> bytes:
    """Derive `size` bytes from a seed (MGF1)."""
    blocks = range(ceil_div(size, HASH_SIZE))
    return b"".join(sha384(seed + each.to_bytes(4, "big")).digest() for each in blocks)[:size]


def _xor(one: bytes, other: bytes) -> bytes:
    number = int.from_bytes(one, "big") ^ int.from_bytes(other, "big")
    return number.to_bytes(len(one), "big")


def _encode(message: bytes, salt: bytes, *, bits: int) -> int:
    """Return a message as the number to sign (EMSA-PSS-ENCODE)."""
    size = ceil_div(bits, 8)
    digest = sha384(bytes(8) + sha384(message).digest() + salt).digest()
    padding = bytes(size - len(salt) - HASH_SIZE - 2)
    masked = _xor(padding + b"\x01" + salt, _derive_mask(digest, size - HASH_SIZE - 1))
    number = int.from_bytes(masked + digest + b"\xbc", "big")
    return number & (1 << bits) - 1


def _is_encoding(message: bytes, encoded: int, *, bits: int) -> bool:
    """Return whether a number encodes a message, with any salt (EMSA-PSS-VERIFY)."""
    size = ceil_div(bits, 8)
    if encoded >> bits:
        return False
    block = encoded.to_bytes(size, "big")
    masked = block[: size - HASH_SIZE - 1]
    digest = block[size - HASH_SIZE - 1 : -1]
    salt = _xor(masked, _derive_mask(digest, len(masked)))[-SALT_SIZE:]
    return encoded == _encode(message, salt, bits=bits)
