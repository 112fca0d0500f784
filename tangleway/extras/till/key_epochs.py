"""The key epochs of a till: each quarter has its own keys, so that old tokens expire.

A till must recognise a spent token for as long as it is valid, or it would pay twice. So tokens
expire, and the till can then delete them. Cars renew their tokens long before.

Each epoch has two keys: one for tokens, and one for change. Several pieces of change are worth one
token. The messages call the number of an epoch `issue`, and so do most names here.
"""

from hashlib import sha512

from ledger_core.units import US_PER_DAY
from tangleway.extras.till.blind_signatures import SecretKey

DAYS = 90
"""Length of a key epoch. It is short enough that little data is kept unnecessarily, and long enough
that a token hardly reveals when it was bought. [days]"""


GOOD_FOR = 4
"""Number of key epochs for which a token stays valid after its own epoch. With this number, a car's
tokens are still valid if the car was not used for a year."""

RENEWED_AFTER = 2
"""Number of epochs after which a car renews a token: half a year before it expires."""

CHANGES = (20, 16, 10, 8, 5, 4, 2)
"""Possible numbers of pieces into which a token can be divided, for change. The first one that
divides the token's value is used; at least one divides any round value. With 20 pieces, a trip
leaves a fortieth of a token unused on average, and its change needs ten signatures."""


def issue_at(now_us: int) -> int:
    """Return the number of the key epoch at a given time.

    An epoch lasts 90 days, in which the till signs with the same keys. Epochs are counted from
    1970.

    Args:
        now_us: The time. [µs since the Unix epoch]
    """
    return now_us // (DAYS * US_PER_DAY)


def change_for(value: int) -> int:
    """Return the number of change pieces for a token; 0 if its value cannot be divided.

    Args:
        value: The token's value. [base units]
    """
    return next((count for count in CHANGES if value % count == 0), 0)


class Mint:
    """The secret keys of a till, all derived from one secret.

    Args:
        secret: The till's own secret, 32 bytes.
    """

    def __init__(self, secret: bytes) -> None:
        self._secret = secret
        self._keys: dict[tuple[int, bool], SecretKey] = {}

    def key(self, issue: int, *, is_change: bool = False) -> SecretKey:
        """Return the secret key with which the till signs tokens of an epoch.

        Args:
            issue: The epoch's number; 0 stands for the time before epochs existed.
            is_change: Whether to return the key for change.
        """
        name = issue, is_change
        if name not in self._keys:
            purpose = f"tangleway issue {issue} {is_change:d}\n".encode()
            secret = sha512(purpose + self._secret).digest() if issue else self._secret
            self._keys[name] = SecretKey.derive(secret)
        return self._keys[name]
