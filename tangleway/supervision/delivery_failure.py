"""The result of a notification that has not reached all of its recipients."""

from concurrent.futures import Future
from typing import NamedTuple


class Failure(NamedTuple):
    """Why a notification was not delivered."""

    reason: str
    is_refusal: bool = False
    """Whether the service has answered. It may ban a client that keeps sending."""
    retry_after_s: float = 0
    is_partial: bool = False
    """Whether other recipients have received it, so that it must not be repeated."""
    late_result: "Future[Failure | None] | None" = None
    """The attempt, if it has only run out of time. It goes on, and may still succeed."""
