"""Publishes on an open data channel of Tangleway, as the manual's channel-format.md describes it.

Each message is a *slice* of its own: the sensor sends the slice's signed key, the encrypted
message, the signed annex, and the signed note. The annex counts the slices, so that readers notice
a lost one. Nothing is written to flash memory, so the count begins again when the chip restarts.
"""

from binascii import b2a_base64, hexlify
from hashlib import sha256

from small_crypto import SigningKey, encrypt

ED25519 = b"\x01"
"""The type of a key in signed notes."""


def _base64(data: bytes) -> str:
    return b2a_base64(data).decode().strip()


class SignedChannel:
    """A channel. Its methods return what to publish: topic, payload, and whether to retain it."""

    def __init__(self, network: str, name: str, seed: bytes) -> None:
        self._origin = f"tangleway/{network}/data/{name}"
        self._topics = f"tangleway/1/{network}/data/{name}/"
        self._key = SigningKey(seed)
        self._first_slice = 0
        self._last_slice = 0
        self._count = 0

        typed_key = ED25519 + self._key.public_key
        self._key_id = sha256(self._origin.encode() + b"\n" + typed_key).digest()[:4]
        self.channel_key = f"{self._origin}+{hexlify(self._key_id).decode()}+{_base64(typed_key)}"
        """The text that readers need."""

    def advert(self, about: str) -> tuple:
        return self._topics + "advert", f"{self.channel_key}\n{about}".encode(), True

    def slice_of(self, message: bytes, now_us: int, slice_key: bytes) -> list:
        """Return the four publications for one message, given 32 new random bytes as its key."""
        # Numbers must rise even after a restart, so they are the time.
        number = max(now_us, self._last_slice + 1)
        annex = self._next_annex(number, now_us)
        granted = f"{self._origin}\nkey of slice {number}\n{_base64(slice_key)}\n"
        grant = number.to_bytes(8, "big") + slice_key + self._key.sign(granted.encode())

        position = number.to_bytes(8, "big") + bytes(4)
        nonce = bytes(12) + position
        sealed = position + encrypt(message, nonce, slice_key, associated=self._origin.encode())

        text = f"{self._origin}\nslice {number}\nat {now_us}\n"
        text += f"key {_base64(sha256(slice_key).digest())}\n"
        text += f"messages {_base64(sha256(sealed).digest())}\n"
        signature = _base64(self._key_id + self._key.sign(text.encode()))
        note = text + "\n\u2014 " + f"{self._origin} {signature}\n"

        return [
            (self._topics + "keys", grant, True),
            (self._topics + "message", len(sealed).to_bytes(4, "big") + sealed, False),
            (self._topics + "annex", annex, True),
            (self._topics + "slice", note.encode(), False),
        ]

    def _next_annex(self, number: int, now_us: int) -> bytes:
        self._first_slice = self._first_slice or number
        self._count += 1
        fields = (number, now_us, self._first_slice, self._last_slice, self._count, self._count)
        self._last_slice = number
        # The last byte says that the sensor keeps no history.
        payload = b"".join(field.to_bytes(8, "big") for field in fields) + b"\x00"
        signed = f"{self._origin}\nannex\n{_base64(sha256(payload).digest())}\n"
        return payload + self._key.sign(signed.encode())
