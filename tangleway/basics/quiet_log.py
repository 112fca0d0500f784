"""Keeps the log out of the output of a program that uses Tangleway as a library."""

import logging

import structlog


def log_quietly() -> None:
    """Send the log to the `logging` logger `tangleway`, unless the program has set up structlog."""
    if structlog.is_configured():
        return
    logger = logging.getLogger("tangleway")
    for silenced in (logger, logging.getLogger("mqtt")):  # Else Python prints their warnings.
        silenced.addHandler(logging.NullHandler())
    structlog.configure(
        processors=[
            structlog.processors.format_exc_info,
            structlog.processors.LogfmtRenderer(key_order=["event"]),
        ],
        logger_factory=lambda *_: logger,
    )
