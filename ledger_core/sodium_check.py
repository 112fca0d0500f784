"""Checks that the installed libsodium follows the ledger's rule for signatures.

PyNaCl brings its own libsodium, but it can also be built with the system's. Outdated builds accept
some signatures that all other nodes refuse, so a node with one of them would fork the ledger.
"""

from ledger_core.errors import EngineError
from ledger_core.keys import verify_signature

MESSAGE = b"tangleway"

_KEY = "3b6a27bcceb6a42d62a3a8d02a6f0d73653215771de243a63ac048a18b59da29"
_BASE_POINT = "58" + "66" * 31
_IDENTITY = "01" + "00" * 31
_ONE = "01" + "00" * 31
_OWN_R = "20b6fdd4171615ccadf9b42f626d1a5de9d796ac073d8ddd087be4650b501308"
_LARGE_S = "3fa4b0a4414eac30badb1e15f8050bcb66255bdbed6d1c06ea8f766817860011"
_OWN_S = "d1a7c315f70f074f42d3e23acd356c4b0d0ec11891b448d9e97fb2d49b16ab0a"

INVALID = {
    "S is not below the group order": (_KEY, _OWN_R + _LARGE_S),
    "R is of small order": (_KEY, _IDENTITY + _OWN_S),
    "the key is of small order": (_IDENTITY, _BASE_POINT + _ONE),
    "the key is not canonical": ("ee" + "ff" * 30 + "7f", _BASE_POINT + _ONE),
}
"""Keys and signatures for `MESSAGE`, hexadecimal, by the reason why each is invalid. All of them
satisfy the equation that libraries check at least."""


def check_libsodium() -> None:
    """Check that libsodium refuses every signature that the ledger's rule refuses.

    Raises:
        EngineError: libsodium accepts such a signature.
    """
    for reason, (key, signature) in INVALID.items():
        if verify_signature(bytes.fromhex(key), MESSAGE, bytes.fromhex(signature)):
            raise EngineError(
                f"The installed libsodium accepts a signature although {reason}, and would fork "
                "the ledger: install PyNaCl from its wheel."
            )
