"""*Quick pages*: reads the request of a new phone that has scanned a code, and writes the answer.

Such a visitor cannot be told from a flood that asks the same, and so waits for all of its pages.
aiohttp would take most of that time. So in a crowd, this one kind of request does without it.

Nothing is refused here. Whatever is unusual or incomplete goes to aiohttp unchanged.
"""

import re
import time
from collections.abc import Awaitable, Callable, Mapping
from email.utils import formatdate
from functools import lru_cache
from typing import NamedTuple

REQUEST_SIZE_MAX = 2_048
"""About three times the size of Chromium's first request through Caddy. [bytes]"""

HEADERS_MAX = 40
"""More than twice the 16 headers of that request."""

QUICK_REQUEST = re.compile(
    r"GET (?P<path>/at/(?P<seller>\w[\w.-]*)(?:/(?P<place>\w[\w.-]*))?) HTTP/(?P<version>1\.[01])"
    rf"\r\n(?P<headers>(?:[\w-]+:[ -~]*\r\n){{1,{HEADERS_MAX}}})\r\n",
    re.ASCII,
)

UNUSUAL_HEADERS = frozenset({"content-length", "transfer-encoding", "expect", "upgrade", "cookie"})
"""With one of these, more may belong to the request, or the phone has been here before."""


class QuickRequest(NamedTuple):
    """A request for a price page, without cookies and without a query."""

    path: str
    seller: str
    place: str
    """The outlet or bay; empty at a car park's entry."""
    headers: Mapping[str, str]
    """By their names in lower case."""
    keep_alive: bool


class QuickPage(NamedTuple):
    """The answer to a `QuickRequest`."""

    html: str
    headers: Mapping[str, str]
    """They are sent unchecked, so they must contain nothing from the request."""


MakeQuickPage = Callable[[QuickRequest, str], Awaitable[QuickPage | None]]
"""Returns the page for a request and its client; None leaves the request to aiohttp."""


def read_quick_request(received: bytes) -> QuickRequest | None:
    """Return the request if a connection has sent exactly one of this kind; otherwise None."""
    if len(received) > REQUEST_SIZE_MAX:
        return None
    if (found := QUICK_REQUEST.fullmatch(received.decode("latin-1"))) is None:
        return None

    lines = [line.partition(":") for line in found["headers"].splitlines()]
    headers = {name.lower(): value.strip() for name, _, value in lines}
    if len(headers) < len(lines) or not UNUSUAL_HEADERS.isdisjoint(headers):
        return None

    connection = headers.get("connection", "keep-alive").lower()
    if connection not in {"keep-alive", "close"}:
        return None
    keep_alive = found["version"] == "1.1" and connection == "keep-alive"
    return QuickRequest(found["path"], found["seller"], found["place"] or "", headers, keep_alive)


def encode_response(page: QuickPage, *, keep_alive: bool) -> bytes:
    """Return a page as an HTTP response."""
    body = page.html.encode()
    lines = [
        "HTTP/1.1 200 OK",
        "Content-Type: text/html; charset=utf-8",
        f"Content-Length: {len(body)}",
        f"Date: {_http_date(int(time.time()))}",
        *map(": ".join, page.headers.items()),
    ]
    if not keep_alive:
        lines.append("Connection: close")
    return "\r\n".join(lines).encode() + b"\r\n\r\n" + body


@lru_cache(maxsize=1)
def _http_date(unix_s: int) -> str:
    return formatdate(unix_s, usegmt=True)
