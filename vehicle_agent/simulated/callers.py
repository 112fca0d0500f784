"""Creates the callers of a car's own functions."""

from functools import partial

from structlog.typing import FilteringBoundLogger

from tangleway.basics.own_calls import OwnCaller


def car_caller(subject: str, log: FilteringBoundLogger, *, key: str) -> OwnCaller:
    """Return a caller that logs its alerts like the car's others."""
    return OwnCaller(subject, key=key, log=partial(log.warning, "the car needs attention"))
