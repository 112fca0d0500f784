"""XChaCha20-Poly1305 from libsodium, fast enough for thousands of messages a second.

For each argument, even a valid one, PyNaCl prepares an error message. This takes three times as
long as encrypting a sensor's reading. So libsodium is called directly, without these checks; only
this package provides the arguments. If PyNaCl's copy of libsodium is not found, PyNaCl is used.
"""

import threading

from nacl import bindings
from nacl.exceptions import CryptoError

try:
    from nacl._sodium import ffi, lib  # type: ignore[import-not-found, unused-ignore]
except ImportError:
    lib = None

TAG_SIZE = bindings.crypto_aead_xchacha20poly1305_ietf_ABYTES
"""Length added by encryption. [bytes]"""

ROOM_SIZE = 64 * 1_024
"""Buffer size, larger than any message of a channel. [bytes]"""


class _Room(threading.local):
    """Output buffers for libsodium, one for each thread, because creating them is slow."""

    def __init__(self) -> None:
        self.memory = ffi.new("unsigned char[]", ROOM_SIZE)
        self.bytes = ffi.buffer(self.memory)


if lib is not None:
    _ROOM = _Room()
    _NOTHING = ffi.NULL


def seal(content: bytes, nonce: bytes, key: bytes, *, beside: bytes) -> bytes:
    """Encrypt a message.

    Args:
        content: The message's content.
        nonce: 24 bytes; never use the same nonce twice with one key.
        key: The key, 32 bytes.
        beside: Additional authenticated data, which decryption needs too.
    """
    size = len(content)
    if lib is None or size + TAG_SIZE > ROOM_SIZE:
        return bindings.crypto_aead_xchacha20poly1305_ietf_encrypt(content, beside, nonce, key)
    room = _ROOM
    lib.crypto_aead_xchacha20poly1305_ietf_encrypt(
        room.memory, _NOTHING, content, size, beside, len(beside), _NOTHING, nonce, key
    )
    sealed: bytes = room.bytes[: size + TAG_SIZE]
    return sealed


def open_sealed(sealed: bytes, nonce: bytes, key: bytes, *, beside: bytes) -> bytes | None:
    """Return the content of a message, or None if it cannot be decrypted.

    This happens if the message was changed, or if an argument differs from that of `seal`.

    Args:
        sealed: The result of `seal`, at least `TAG_SIZE` bytes.
        nonce: The same as for `seal`.
        key: The same as for `seal`.
        beside: The same as for `seal`.
    """
    size = len(sealed)
    if lib is None or size > ROOM_SIZE:
        try:
            return bindings.crypto_aead_xchacha20poly1305_ietf_decrypt(sealed, beside, nonce, key)
        except CryptoError:
            return None
    room = _ROOM
    if lib.crypto_aead_xchacha20poly1305_ietf_decrypt(
        room.memory, _NOTHING, _NOTHING, sealed, size, beside, len(beside), nonce, key
    ):
        return None
    content: bytes = room.bytes[: size - TAG_SIZE]
    return content
