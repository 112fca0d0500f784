"""Prepares the login in an address such as `mailtos://user:password@mail.example` for Apprise.

Apprise ends a login at its first `@`, so it would send the start of a password to a server that
the rest of that password names.
"""

import re

from ledger_core.errors import InputError

MAIL = re.compile(r"(mailtos?://)([^/?]*)(.*)", re.IGNORECASE | re.DOTALL)
"""Matches the scheme, the login with the server, and the rest."""

SERVER = re.compile(r"(\[[\da-f:.]+\]|[^:#]*)(:\d+)?", re.IGNORECASE)

SPELLING = (
    "the login in the mail address is ambiguous: in the password, write %40 for @, %3A for :,"
    " %23 for #, %2F for / and %3F for ?"
)


def with_escaped_user(address: str) -> str:
    """Return an address whose user may be a mail address; other services' stay as they are.

    >>> with_escaped_user("mailtos://mill@example.org:secret@mail.example?to=owner@example.org")
    'mailtos://mill%40example.org:secret@mail.example?to=owner@example.org'

    Raises:
        InputError: It is unclear where the password ends.
    """
    if not (parts := MAIL.fullmatch(address)):
        return address
    scheme, place, rest = parts.groups()
    login, at, server = place.rpartition("@")
    user, colon, password = login.partition(":")
    if re.search("[@:#]", password) or not SERVER.fullmatch(server):
        raise InputError(SPELLING)
    return f"{scheme}{user.replace('@', '%40')}{colon}{password}{at}{server}{rest}"
