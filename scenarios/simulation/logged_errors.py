"""Collects the unexpected exceptions that simulated agents catch and log.

An agent survives most of its own bugs, so the checks would only show their consequences.
"""

import logging
import sys
import traceback
from pathlib import Path

import structlog
from structlog.typing import EventDict, FilteringBoundLogger

from ledger_core import TanglewayError


def describe_error(error: BaseException) -> str:
    """Return an exception with the file and line that raised it."""
    while isinstance(error, BaseExceptionGroup):
        error = error.exceptions[0]
    *_, last = traceback.extract_tb(error.__traceback__) or [None]
    return repr(error) + ("" if last is None else f" ({Path(last.filename).name}:{last.lineno})")


class ErrorLog:
    """A log that drops everything except the first unexpected exception."""

    def __init__(self) -> None:
        self.first: BaseException | None = None
        self.logger: FilteringBoundLogger = structlog.wrap_logger(
            None,
            processors=[self._keep_exception],
            wrapper_class=structlog.make_filtering_bound_logger(logging.ERROR),
        ).bind()

    def _keep_exception(self, _logger: object, _level: str, event: EventDict) -> EventDict:
        error = sys.exception() if event.get("exc_info") is True else event.get("exc_info")
        if isinstance(error, Exception) and not isinstance(error, TanglewayError):
            self.first = self.first or error
        raise structlog.DropEvent
