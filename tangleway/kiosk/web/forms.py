"""Values that a web page stores in a phone's browser.

The phone sends them back later. The kiosk accepts them only if they come from the same phone and
are unchanged.
"""

import hmac
from base64 import urlsafe_b64decode, urlsafe_b64encode
from binascii import Error as Base64Error
from typing import TypeVar

import msgspec

from ledger_core import InputError
from tangleway.kiosk.reasons import Reason

MAC_SIZE = 32

_ValueT = TypeVar("_ValueT", bound=msgspec.Struct)


class OldFormError(InputError):
    """A form or cookie does not come from this kiosk, or was made for another phone."""


class Seal:
    """Seals values, so that nobody can change them or use them on another phone.

    Args:
        secret: The key; it never leaves the kiosk.
    """

    def __init__(self, secret: bytes) -> None:
        self._keyed = hmac.new(secret, digestmod="sha256")  # A copy is faster than a new one.

    def close(self, value: msgspec.Struct, phone: str) -> str:
        """Return a value as text for a form or cookie, protected against changes.

        Args:
            value: The value, which the phone's owner can read.
            phone: The phone's random name; only this phone can send the text back.
        """
        content = msgspec.json.encode(value)
        return urlsafe_b64encode(self._mac(type(value), phone, content) + content).decode()

    def open(self, text: str, phone: str, kind: type[_ValueT]) -> _ValueT:
        """Return the value from a text that `close` has created.

        Raises:
            OldFormError: The text contains something else, or is for another phone.
        """
        try:
            sealed = urlsafe_b64decode(text.encode())
        except (Base64Error, ValueError):
            sealed = b""
        mac = sealed[:MAC_SIZE]
        content = sealed[MAC_SIZE:]
        if not mac or not hmac.compare_digest(mac, self._mac(kind, phone, content)):
            raise OldFormError(Reason.OLD_PAGE)
        try:
            return msgspec.json.decode(content, type=kind)
        except msgspec.MsgspecError as error:
            raise OldFormError(Reason.OLD_PAGE) from error

    def _mac(self, kind: type, phone: str, content: bytes) -> bytes:
        mac = self._keyed.copy()
        mac.update(f"{kind.__name__} {len(phone)} {phone}".encode() + content)
        return mac.digest()
