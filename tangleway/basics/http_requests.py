"""Sends HTTP requests within limits of time and size, and returns answers of any status."""

import base64
import socket
import urllib.request
from collections.abc import Callable, Mapping
from contextlib import suppress
from email.message import Message
from email.utils import mktime_tz, parsedate_tz
from http import HTTPStatus
from http.client import HTTPException, HTTPResponse
from ipaddress import ip_address
from typing import Any, NamedTuple, cast
from urllib.error import HTTPError
from urllib.parse import unquote, urlsplit

from ledger_core.units import US_PER_S

ANSWER_S = 10.0
"""Time limit for an answer. [real s]"""

ANSWER_BYTES_MAX = 10_000_000
"""Maximum size of an answer that is read. [bytes]"""

READ_SIZE = 1 << 16
"""Number of bytes that are read at a time. [bytes]"""


class HttpAnswer(NamedTuple):
    """A server's response, which may report an error."""

    status: int
    body: bytes = b""
    retry_after_s: float = 0
    """How long the server asks clients to wait before the next request."""
    headers: Message = Message()

    @property
    def is_success(self) -> bool:
        return self.status < HTTPStatus.MULTIPLE_CHOICES

    @property
    def is_server_error(self) -> bool:
        return self.status >= HTTPStatus.INTERNAL_SERVER_ERROR


def split_login(url: str) -> tuple[str, dict[str, str]]:
    """Return an address without its login, and the header that carries that login, if any.

    >>> split_login("https://ann:pw@example.org/topic")
    ('https://example.org/topic', {'Authorization': 'Basic YW5uOnB3'})
    """
    address = urlsplit(url)
    login, at, place = address.netloc.rpartition("@")
    basic = f"Basic {base64.b64encode(unquote(login).encode()).decode()}"
    return address._replace(netloc=place).geturl(), {"Authorization": basic} if at else {}


def retry_after_s(header: str, now_us: int) -> float:
    """Read `Retry-After`, which is seconds or a date (RFC 9110, 10.2.3); 0 if it is neither."""
    with suppress(ValueError, OverflowError):
        date = parsedate_tz(header)
        return max(0, mktime_tz(date) - now_us / US_PER_S if date else float(header))
    return 0


def reason_of(error: Exception) -> str:
    """Return why a request has failed, without the address that some errors quote."""
    if isinstance(error, OSError):
        return str(getattr(error, "reason", error))
    return type(error).__name__


class _NoRedirects(urllib.request.HTTPRedirectHandler):
    """Refuses redirects: a token must only be sent to its own server."""

    def redirect_request(self, *_args: object, **_options: object) -> None:
        return None


class _WebRedirects(urllib.request.HTTPRedirectHandler):
    """Follows redirects, but never from HTTPS to a plain connection or to another protocol."""

    def redirect_request(self, *arguments: Any) -> urllib.request.Request | None:  # noqa: ANN401 (urllib passes all six by position)
        request, response, *_, url = arguments
        response.close()  # The library would read its body without a limit.
        is_allowed = url.startswith(("https://", f"{request.type}://"))
        return super().redirect_request(*arguments) if is_allowed else None


class _InternetProxy(urllib.request.ProxyHandler):
    """Uses the environment's proxy, but not for the local network, which it may not reach."""

    def proxy_open(self, req: urllib.request.Request, proxy: str, type: str) -> Any:  # noqa: A002, ANN401 (as urllib has it)
        if _is_local(urlsplit(req.full_url).hostname):
            return None
        return super().proxy_open(req, proxy, type)


def _is_local(host: str | None) -> bool:
    try:
        found = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)
    except (OSError, UnicodeError):  # Often, only the proxy can resolve names on the internet.
        return (host or "").endswith(".local")
    return not any(ip_address(address[0]).is_global for *_, address in found)


class HttpRequester:
    """Sends requests to HTTP servers. Only those on the internet are asked through a proxy.

    Each call blocks until the server answers, so use a separate thread.

    Args:
        now_us: Returns the real time.
        follows_redirects: Only for requests without a secret in their headers.
        timeout_s: The time limit for an answer; by default, one that suits small devices.
        is_direct: Whether no server is asked through a proxy, wherever it is.
    """

    def __init__(
        self,
        now_us: Callable[[], int],
        *,
        bytes_max: int = ANSWER_BYTES_MAX,
        follows_redirects: bool = False,
        timeout_s: float = ANSWER_S,
        is_direct: bool = False,
    ) -> None:
        self._timeout_s = timeout_s
        self._bytes_max = bytes_max
        self._now_us = now_us
        self._opener = urllib.request.build_opener(
            _InternetProxy({} if is_direct else None),
            _WebRedirects if follows_redirects else _NoRedirects,
        )
        self._opener.addheaders = [("User-Agent", "Tangleway")]  # Bot filters refuse Python's own.

    def request(
        self,
        url: str,
        *,
        headers: Mapping[str, str] | None = None,
        body: bytes | None = None,
        method: str | None = None,
    ) -> HttpAnswer:
        """Send a GET, or a POST if there is a body, to an `http://` or `https://` address.

        Args:
            method: Another method than those two.

        Raises:
            OSError: There is no whole answer within the limits of time and size.
        """
        until_us = self._now_us() + int(self._timeout_s * US_PER_S)
        request = urllib.request.Request(url, body, dict(headers or {}), method=method)  # noqa: S310
        try:
            with self._opener.open(request, timeout=self._timeout_s) as response:
                content = self._read_body(response, until_us)
                return HttpAnswer(response.status, content, headers=response.headers)
        except HTTPError as error:
            content = b""
            with suppress(OSError, HTTPException):  # The status matters more than its explanation.
                content = self._read_body(cast("HTTPResponse", error.fp), until_us)
            error.close()
            wait_s = retry_after_s(error.headers["Retry-After"] or "", self._now_us())
            return HttpAnswer(error.code, content, wait_s, error.headers)

    def _read_body(self, response: HTTPResponse, until_us: int) -> bytes:
        """Return the body of a response.

        Stop reading at the time limit, even if more data arrives.
        """
        content = bytearray()
        while piece := response.read1(READ_SIZE):
            content += piece
            if len(content) > self._bytes_max:
                raise OSError(f"the answer has more than {self._bytes_max:,} bytes")
            if self._now_us() > until_us:
                raise TimeoutError(f"the answer takes longer than {self._timeout_s:g} s")
        if response.length:
            raise ConnectionError("the answer is cut off")
        return bytes(content)
