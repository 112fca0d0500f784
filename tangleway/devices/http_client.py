"""Sends requests to the HTTP servers of small devices and of grid operators."""

import urllib.request
from collections.abc import Mapping
from http import HTTPStatus
from http.client import HTTPResponse
from urllib.error import HTTPError

from ledger_core import RefusedError, UnavailableError
from ledger_core.units import US_PER_S
from tangleway.runtime import Clock

ANSWER_S = 10.0
"""Time limit for an answer. [real s]"""

ANSWER_BYTES_MAX = 10_000_000
"""Maximum size of an answer that is read. [bytes]"""

READ_SIZE = 1 << 16
"""Number of bytes that are read at a time. [bytes]"""


class BadRequestError(RefusedError):
    """The server does not know a parameter of the request."""


class _NoRedirects(urllib.request.HTTPRedirectHandler):
    """Refuses redirects: a token must only be sent to its own server."""

    def redirect_request(self, *_args: object, **_options: object) -> None:
        return None


class HttpClient:
    """Sends requests to HTTP servers.

    Each call blocks until the server answers, so use a separate thread.

    Args:
        clock: Real time.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._opener = urllib.request.build_opener(_NoRedirects)
        self._opener.addheaders = [("User-Agent", "Tangleway")]  # Bot filters refuse Python's own.

    def read(
        self, url: str, *, headers: Mapping[str, str] | None = None, body: bytes | None = None
    ) -> bytes:
        """Return the body of an answer.

        Args:
            url: An address that begins with `http://` or `https://`.
            body: The content of a POST request; None for a GET request.

        Raises:
            RefusedError: The server refuses the request.
            UnavailableError: The server reports an error of its own.
            OSError: There is no answer within the time limit.
        """
        until_us = self._clock.now_us() + int(ANSWER_S * US_PER_S)
        request = urllib.request.Request(url, body, dict(headers or {}))  # noqa: S310  (see `url`)
        try:
            with self._opener.open(request, timeout=ANSWER_S) as response:
                return self._read_body(response, until_us)
        except HTTPError as error:
            error.close()
            if error.code >= HTTPStatus.INTERNAL_SERVER_ERROR:
                raise UnavailableError(f"{url} answers {error.code}") from None
            refusal = BadRequestError if error.code == HTTPStatus.BAD_REQUEST else RefusedError
            raise refusal(f"{url} answers {error.code}") from None

    def _read_body(self, response: HTTPResponse, until_us: int) -> bytes:
        """Return the body of a response.

        Stop reading at the time limit, even if more data arrives.
        """
        content = bytearray()
        while len(content) < ANSWER_BYTES_MAX and (piece := response.read1(READ_SIZE)):
            content += piece
            if self._clock.now_us() > until_us:
                raise TimeoutError(f"the answer takes longer than {ANSWER_S:g} s")
        return bytes(content)
