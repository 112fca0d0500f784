"""Encrypts one secret for many subscribers: a libsodium sealed box for each.

All boxes use the same ephemeral key. A subscriber finds its own box by trying to open each one.
Because of the common key, it needs only one key agreement for all these attempts.
"""

from collections.abc import Iterable
from hashlib import blake2b

from nacl import bindings
from nacl.exceptions import CryptoError

from ledger_core import KeyPair, curve_public_key

SECRET_SIZE = bindings.crypto_aead_xchacha20poly1305_ietf_KEYBYTES
"""Size of the content of each box, which is a key. [bytes]"""

BOX_SIZE = SECRET_SIZE + bindings.crypto_box_SEALBYTES
"""Size of a box: the key encrypted for one subscriber, after the sender's ephemeral key. [bytes]"""

_EPHEMERAL_KEY_SIZE = bindings.crypto_box_PUBLICKEYBYTES


def seal_for(readers: Iterable[bytes], secret: bytes) -> bytes:
    """Return an encrypted box for each subscriber, concatenated.

    Args:
        readers: The subscribers' Ed25519 public keys, 32 bytes each.
        secret: The secret in each box, `SECRET_SIZE` bytes.
    """
    ephemeral_key, ephemeral_secret = bindings.crypto_box_keypair()
    boxes = []
    for reader in readers:
        public = curve_public_key(reader)
        shared = bindings.crypto_box_beforenm(public, ephemeral_secret)
        sealed = bindings.crypto_box_easy_afternm(secret, _nonce(ephemeral_key, public), shared)
        boxes.append(ephemeral_key + sealed)
    return b"".join(boxes)


class KeyReader:
    """Finds and decrypts a subscriber's own copy of a key; tries the last known position first.

    Args:
        key_pair: The subscriber's keys; None can only read public channels.
    """

    def __init__(self, key_pair: KeyPair | None) -> None:
        self._secret = None if key_pair is None else key_pair.curve_secret_key()
        self._public = b"" if key_pair is None else curve_public_key(key_pair.public_key)
        self._place = 0

    def own_copy(self, copies: bytes) -> bytes | None:
        """Return the decrypted secret, or None if there is no copy for this subscriber."""
        if self._secret is None:
            return None
        ephemeral_key = b""
        nonce = b""
        shared = b""
        places = range(len(copies) // BOX_SIZE)
        for place in (*places[self._place :], *places[: self._place]):
            box = copies[place * BOX_SIZE : (place + 1) * BOX_SIZE]
            try:
                # Usually, this is only necessary for the first box.
                if not box.startswith(ephemeral_key) or not ephemeral_key:
                    ephemeral_key = box[:_EPHEMERAL_KEY_SIZE]
                    nonce = _nonce(ephemeral_key, self._public)
                    shared = bindings.crypto_box_beforenm(ephemeral_key, self._secret)
                secret = bindings.crypto_box_open_easy_afternm(
                    box[_EPHEMERAL_KEY_SIZE:], nonce, shared
                )
            except CryptoError:  # it belongs to another subscriber, or is invalid
                continue
            self._place = place
            return secret
        return None


def _nonce(ephemeral_key: bytes, public: bytes) -> bytes:
    """Return the nonce of a sealed box, as in libsodium."""
    return blake2b(ephemeral_key + public, digest_size=bindings.crypto_box_NONCEBYTES).digest()
