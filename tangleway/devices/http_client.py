"""Sends requests to the HTTP servers of small devices and grid operators."""

from collections.abc import Mapping
from http import HTTPStatus

from ledger_core import RefusedError, UnavailableError
from tangleway.basics.http_requests import ANSWER_BYTES_MAX, ANSWER_S, HttpRequester
from tangleway.runtime import Clock


class BadRequestError(RefusedError):
    """The server does not know a parameter of the request."""


class HttpClient:
    """Sends requests to HTTP servers.

    Each call blocks until the server answers, so use a separate thread.

    Args:
        clock: Real time.
        follows_redirects: Only for requests without a secret in their headers.
    """

    def __init__(
        self, clock: Clock, *, bytes_max: int = ANSWER_BYTES_MAX, follows_redirects: bool = False
    ) -> None:
        self._requester = HttpRequester(
            clock.now_us,
            bytes_max=bytes_max,
            follows_redirects=follows_redirects,
            timeout_s=ANSWER_S,
        )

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
            OSError: There is no whole answer within the limits of time and size.
        """
        answer = self._requester.request(url, headers=headers, body=body)
        if answer.is_success:
            return answer.body
        if answer.is_server_error:
            raise UnavailableError(f"{url} answers {answer.status}")
        refusal = BadRequestError if answer.status == HTTPStatus.BAD_REQUEST else RefusedError
        raise refusal(f"{url} answers {answer.status}")
