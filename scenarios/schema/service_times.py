"""Calls the function that a scenario's toll gate has as its `service_s`."""

from dataclasses import dataclass
from functools import partial
from numbers import Real
from random import Random

from structlog.typing import FilteringBoundLogger

from ledger_core import InputError
from ledger_core.units import S_PER_DAY, S_PER_HOUR
from tangleway.basics.own_calls import OwnCaller
from tangleway.basics.own_code import OwnFunctionError, import_function


@dataclass(frozen=True, slots=True, kw_only=True)
class GateArrival:
    """What a toll gate's `service_s` function knows of a car that arrives."""

    number: int
    """How many cars have arrived at this gate before it."""
    hour: float
    """The time of its arrival, from the scenario's first midnight. [simulated h]"""
    vehicle_class: str
    """The class of the vehicle, such as `car` or `truck`."""
    random: Random
    """Random numbers that follow the scenario's seed, the gate and `number`."""


class ServiceTimes:
    """Asks the function `name` once for each car."""

    def __init__(self, name: str, *, gate: str, seed: object, log: FilteringBoundLogger) -> None:
        self._function = import_function(name)
        self._seed = f"{seed}/{gate}/service"
        self.caller = OwnCaller(
            f"the service_s function of {gate}",
            agent=gate,
            key="service_s",
            log=partial(log.warning, "the gate needs attention"),
            default="a car takes the mean time",
        )
        self._count = 0
        self.mean_s = 0.0
        """The mean of all times so far. [simulated s]"""

    def draw_s(self, arrival_s: float, vehicle_class: str) -> float:
        """Return the time that the next car takes. [simulated s]"""
        car = GateArrival(
            number=self._count,
            hour=arrival_s / S_PER_HOUR,
            vehicle_class=vehicle_class,
            random=Random(f"{self._seed}/{self._count}"),  # noqa: S311 (no secret)
        )
        answer = self.caller.call(lambda: _as_seconds(self._function(car)))
        service_s = self.mean_s if isinstance(answer, OwnFunctionError) else answer
        self._count += 1
        self.mean_s += (service_s - self.mean_s) / self._count
        return service_s


def _as_seconds(answer: object) -> float:
    if isinstance(answer, Real) and 0 <= (seconds := float(answer)) <= S_PER_DAY:
        return seconds
    raise InputError(
        f"a service_s function returned {answer!r}: return seconds, from 0 to {S_PER_DAY}"
    )
