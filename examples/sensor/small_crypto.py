"""SHA-512, Ed25519 and XChaCha20-Poly1305 for MicroPython, which only has SHA-256.

They follow FIPS 180-4, RFC 8032, RFC 8439 and draft-irtf-cfrg-xchacha, and only sign and encrypt.
A signature always takes the same steps, but big integers do not take constant time: use the key
for nothing but this sensor.
"""

import struct

_32_BITS = (1 << 32) - 1
_64_BITS = (1 << 64) - 1

# --- SHA-512


def _root_digits(prime: int, degree: int) -> int:
    """Return the first 64 bits after the point of a prime's square or cube root."""
    scaled = prime << 64 * degree
    root = 0
    for bit in range(68, -1, -1):
        if (root | 1 << bit) ** degree <= scaled:
            root |= 1 << bit
    return root & _64_BITS


_PRIMES = [number for number in range(2, 410) if all(number % d for d in range(2, number))]
_FIRST_STATE = [_root_digits(prime, 2) for prime in _PRIMES[:8]]
_ROUND_CONSTANTS = [_root_digits(prime, 3) for prime in _PRIMES]


def _rotated(word: int, one: int, other: int) -> int:
    """Return the exclusive or of two rotations to the right."""
    twice = word << 64 | word
    return (twice >> one ^ twice >> other) & _64_BITS


def sha512(message: bytes) -> bytes:
    message += b"\x80" + bytes((111 - len(message)) % 128) + (8 * len(message)).to_bytes(16, "big")
    state = _FIRST_STATE
    for start in range(0, len(message), 128):
        words = [int.from_bytes(message[at : at + 8], "big") for at in range(start, start + 128, 8)]
        for _ in range(64):
            early = words[-15]
            late = words[-2]
            mixed = (_rotated(early, 1, 8) ^ early >> 7) + (_rotated(late, 19, 61) ^ late >> 6)
            words.append((words[-16] + words[-7] + mixed) & _64_BITS)

        a, b, c, d, e, f, g, h = state
        for step in range(80):
            choice = g ^ e & (f ^ g)
            majority = a & b | c & (a | b)
            first = h + (_rotated(e, 14, 18) ^ (e << 64 | e) >> 41) + choice
            first += _ROUND_CONSTANTS[step] + words[step]
            second = (_rotated(a, 28, 34) ^ (a << 64 | a) >> 39) + majority
            e, f, g, h = (d + first) & _64_BITS, e, f, g
            a, b, c, d = (first + second) & _64_BITS, a, b, c
        state = [(state[at] + word) & _64_BITS for at, word in enumerate((a, b, c, d, e, f, g, h))]
    return b"".join(word.to_bytes(8, "big") for word in state)


# --- Ed25519

_FIELD = (1 << 255) - 19
_ORDER = (1 << 252) + 27742317777372353535851937790883648493
_TWICE_D = -2 * 121665 * pow(121666, _FIELD - 2, _FIELD) % _FIELD
_BASE_X = 15112221349535400772501151409588531511454012693041857206046113283949847762202
_BASE_Y = 4 * pow(5, _FIELD - 2, _FIELD) % _FIELD
_BASE = (_BASE_X, _BASE_Y, 1, _BASE_X * _BASE_Y % _FIELD)


def _added(one: tuple, other: tuple) -> tuple:
    """Return the sum of two points in extended coordinates (RFC 8032, section 5.1.4)."""
    x1, y1, z1, t1 = one
    x2, y2, z2, t2 = other
    a = (y1 - x1) * (y2 - x2) % _FIELD
    b = (y1 + x1) * (y2 + x2) % _FIELD
    c = t1 * t2 * _TWICE_D % _FIELD
    d = 2 * z1 * z2 % _FIELD
    e = b - a
    f = d - c
    g = d + c
    h = b + a
    return e * f % _FIELD, g * h % _FIELD, f * g % _FIELD, e * h % _FIELD


def _times_base(scalar: int) -> bytes:
    """Return a multiple of the base point, encoded."""
    # Adding 16 times the order changes no result, but gives all scalars the same length.
    scalar = scalar % _ORDER + 16 * _ORDER
    point = _BASE
    for bit in range(255, -1, -1):
        doubled = _added(point, point)
        point = (doubled, _added(doubled, _BASE))[scalar >> bit & 1]

    x, y, z, _ = point
    inverse = pow(z, _FIELD - 2, _FIELD)
    return (y * inverse % _FIELD | (x * inverse % _FIELD & 1) << 255).to_bytes(32, "little")


def _hashed_number(message: bytes) -> int:
    return int.from_bytes(sha512(message), "little") % _ORDER


class SigningKey:
    """An Ed25519 key, from a secret seed of 32 bytes."""

    def __init__(self, seed: bytes) -> None:
        digest = sha512(seed)
        self._scalar = int.from_bytes(digest[:32], "little") & (1 << 254) - 8 | 1 << 254
        self._nonce_key = digest[32:]
        self.public_key = _times_base(self._scalar)

    def sign(self, message: bytes) -> bytes:
        """Return a signature of 64 bytes."""
        nonce = _hashed_number(self._nonce_key + message)
        commitment = _times_base(nonce)
        challenge = _hashed_number(commitment + self.public_key + message)
        return commitment + ((nonce + challenge * self._scalar) % _ORDER).to_bytes(32, "little")


# --- XChaCha20-Poly1305

_COLUMNS_AND_DIAGONALS = (
    (0, 4, 8, 12), (1, 5, 9, 13), (2, 6, 10, 14), (3, 7, 11, 15),
    (0, 5, 10, 15), (1, 6, 11, 12), (2, 7, 8, 13), (3, 4, 9, 14),
)  # fmt: skip
_POLY_PRIME = (1 << 130) - 5
_POLY_CLAMP = 0x0FFFFFFC0FFFFFFC0FFFFFFC0FFFFFFF


def _chacha_rounds(key: bytes, position: bytes) -> tuple:
    """Return ChaCha20's state before and after its 20 rounds; `position` has 16 bytes."""
    before = struct.unpack("<16I", b"expand 32-byte k" + key + position)
    state = list(before)
    for a, b, c, d in _COLUMNS_AND_DIAGONALS * 10:
        for total, added, mixed, shift in (
            (a, b, d, 16),
            (c, d, b, 12),
            (a, b, d, 8),
            (c, d, b, 7),
        ):
            state[total] = (state[total] + state[added]) & _32_BITS
            word = state[mixed] ^ state[total]
            state[mixed] = (word << shift | word >> 32 - shift) & _32_BITS
    return before, state


def _key_stream(key: bytes, nonce: bytes, length: int) -> bytes:
    """Return at least `length` bytes of XChaCha20, for a nonce of 24 bytes."""
    _, state = _chacha_rounds(key, nonce[:16])
    subkey = struct.pack("<8I", *(state[:4] + state[12:]))
    stream = b""
    while len(stream) < length:
        before, after = _chacha_rounds(subkey, struct.pack("<Q", len(stream) // 64) + nonce[16:])
        stream += struct.pack("<16I", *[(before[at] + after[at]) & _32_BITS for at in range(16)])
    return stream


def encrypt(message: bytes, nonce: bytes, key: bytes, *, associated: bytes) -> bytes:
    """Return an encrypted message, followed by the tag that also covers the associated data."""
    stream = _key_stream(key, nonce, 64 + len(message))  # Its first block is the key of the tag.
    encrypted = bytes(byte ^ stream[64 + at] for at, byte in enumerate(message))

    covered = b"".join(part + bytes(-len(part) % 16) for part in (associated, encrypted))
    covered += struct.pack("<QQ", len(associated), len(encrypted))
    factor = int.from_bytes(stream[:16], "little") & _POLY_CLAMP
    tag = 0
    for at in range(0, len(covered), 16):
        tag = (
            (tag + int.from_bytes(covered[at : at + 16] + b"\x01", "little")) * factor % _POLY_PRIME
        )
    tag += int.from_bytes(stream[16:32], "little")
    return encrypted + (tag & (1 << 128) - 1).to_bytes(16, "little")
