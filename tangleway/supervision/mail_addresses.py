"""Prepares the login in an address such as `mailtos://user:password@mail.example` for Apprise.

Apprise ends a login at its first `@`, so it would send the start of a password to a server that
the rest of that password names.
"""

import re

from ledger_core.errors import InputError

MAIL = re.compile(r"(mailtos?://)([^/?]*)(.*)", re.IGNORECASE | re.DOTALL)
"""Matches the scheme, the login with the server, and the rest."""

SERVER = re.compile(r"(\[[\da-f:.]+\]|[^:#]*)(:\d+)?", re.IGNORECASE)

PASSWORD_REST = re.compile(r"[/?][^=]*@")

SPELLING = (
    "the login in the mail address is ambiguous: in the password, write %40 for @, %3A for :,"
    " %23 for #, %2F for / and %3F for ?"
)


def with_escaped_user(address: str) -> str:
    """Return an address whose user may be a mail address; other services' stay as they are.

    Such a user is also the sender, unless `from` names one. Apprise would put the server's name
    after its `@`, and providers refuse such mail.

    >>> with_escaped_user("mailtos://al@example.org:secret@mail.example?to=bo@example.org")
    'mailtos://al%40example.org:secret@mail.example?to=bo@example.org&from=al%40example.org'

    Raises:
        InputError: It is unclear where the password ends.
    """
    if not (parts := MAIL.fullmatch(address)):
        return address
    scheme, place, rest = parts.groups()
    login, at, server = place.rpartition("@")
    user, colon, password = login.partition(":")
    # In `al@example.org:12/34@mail.example`, the password's start looks like a port.
    may_be_password = bool(at) and not colon and ":" in server and PASSWORD_REST.match(rest)
    if re.search("[@:#]", password) or may_be_password or not SERVER.fullmatch(server):
        raise InputError(SPELLING)

    user = user.replace("@", "%40")
    if "%40" in user and not re.search("[?&]from=", rest):
        rest += f"{'&' if '?' in rest else '?'}from={user.replace('+', '%2B')}"
    return f"{scheme}{user}{colon}{password}{at}{server}{rest}"
