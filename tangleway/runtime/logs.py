"""Sets up a process's log, including the lines that other code writes with `logging`."""

import logging
import sys
import sysconfig
from collections.abc import Iterable
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

import structlog

from tangleway.basics.queued_output import queue_output
from tangleway.runtime.drivers import OWN_PACKAGES
from tangleway.runtime.traces.driver_calls import CURRENT_CALL
from tangleway.settings import log_renderer
from tangleway.settings.secret_texts import SecretMask

if TYPE_CHECKING:
    from structlog.typing import EventDict, WrappedLogger

LEVELS = (logging.CRITICAL, logging.ERROR, logging.WARNING, logging.INFO, logging.DEBUG)

QUOTING_FIELDS = ("reason", "error", "exception")
"""The fields of a log line that may quote a driver or a device, and so a secret."""


def set_up_logging(*, prints_data: bool = False) -> None:
    """Log to standard error: sentences on a terminal, otherwise JSON lines with time and level.

    Args:
        prints_data: Whether standard output must drop nothing, even if that blocks the program.
    """
    queue_output(is_data=prints_data)
    _configure(logging.WARNING, SecretMask())


def adopt_log_settings(level: str, secrets: Iterable[str]) -> None:
    """Log from a level on, and mask the secrets of an agent's settings."""
    number = logging.getLevelNamesMapping()[level.upper()]
    _configure(number, SecretMask(secrets))
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(number))


def _configure(level: int, mask: SecretMask) -> None:
    structlog.configure(
        processors=[
            structlog.processors.add_log_level,
            structlog.processors.TimeStamper(fmt="iso", utc=True),
            structlog.processors.format_exc_info,
            partial(_without_secrets, mask=mask),
            log_renderer(),
        ],
        logger_factory=structlog.WriteLoggerFactory(sys.stderr),
    )
    logging.basicConfig(handlers=[_Forwarder()], level=level, force=True)


def _without_secrets(
    _logger: "WrappedLogger", _method: str, event: "EventDict", *, mask: SecretMask
) -> "EventDict":
    is_forwarded = "logger" in event
    for name in (*QUOTING_FIELDS, "event") if is_forwarded else QUOTING_FIELDS:
        if isinstance(text := event.get(name), str):
            event[name] = mask.masked(text)
    return event


class _Forwarder(logging.Handler):
    """Passes the lines of own code, and the warnings of libraries, to the agent's log.

    Below that level, libraries log whole requests with their passwords.
    """

    def __init__(self) -> None:
        super().__init__()
        kinds = ("stdlib", "purelib", "platlib")
        self._library_folders = tuple(map(sysconfig.get_path, kinds))

    def emit(self, record: logging.LogRecord) -> None:
        """Write a line to the agent's log, with the device whose driver has written it."""
        if record.levelno < logging.WARNING and not self._is_own(record):
            return
        call = CURRENT_CALL.get()
        level = next((each for each in LEVELS if each <= record.levelno), logging.DEBUG)
        try:
            text = record.getMessage()
        except (KeyError, TypeError, ValueError):  # A wrong format must not fail the driver's call.
            text = f"{record.msg} {record.args}"
        with_device = structlog.get_logger().bind(**(call.device if call else {}))
        with suppress(OSError):  # Nor must a full disk.
            with_device.log(level, text, logger=record.name, exc_info=record.exc_info)

    def _is_own(self, record: logging.LogRecord) -> bool:
        if {record.name.partition(".")[0], record.module} & {"root", *OWN_PACKAGES}:
            return True
        is_installed = "-packages" in record.pathname  # also those of the system and the user
        return not is_installed and not record.pathname.startswith(self._library_folders)
