"""Reads `Retry-After` from the answers that Apprise receives; Apprise does not pass it on.

Its services call `requests.post`, which takes no session of ours. So this module adds a hook to
each session that `requests` creates in this process. The hook changes no request and no answer.
"""

from collections.abc import Callable
from contextvars import ContextVar

import requests

_HEADERS: ContextVar[list[str] | None] = ContextVar("retry_headers", default=None)


def collect_retry_headers() -> list[str]:
    """Return a list that receives the header of each later answer to the calling thread."""
    headers: list[str] = []
    _HEADERS.set(headers)
    return headers


def _remember(answer: requests.Response, **_options: object) -> None:
    if (headers := _HEADERS.get()) is not None and "Retry-After" in answer.headers:
        headers.append(answer.headers["Retry-After"])


def _session_hooks() -> dict[str, list[Callable[..., None]]]:
    return {"response": [_remember]}


vars(requests.sessions)["default_hooks"] = _session_hooks
