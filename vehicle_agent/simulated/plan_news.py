"""The telemetry about a car's plans: its itinerary in words, and the route of its present drive."""

from collections.abc import Callable

from ledger_core.units import S_PER_HOUR, S_PER_MINUTE, WH_PER_KWH
from tangleway.basics.quantity_text import rough_duration
from vehicle_agent.simulated.car import Car
from vehicle_agent.simulated.needs import Buy, Charge, Drive, Leave, Park, Step

STEPS_BEHIND = 3
"""Number of finished steps that are reported."""

STEPS_AHEAD = 5
"""Number of coming steps that are reported."""

ROUTE_LETTERS_MAX = 3_000
"""A longer route is reported without its beginning, so that it fits into a message."""

REPEATED_EVERY = 10
"""A live car repeats its plans in every tenth message, for dashboards that open later."""


class PlanNews:
    """Returns fields for a car's status, each only when it has changed.

    Args:
        repeats: Whether to repeat them now and then.
    """

    def __init__(self, car: Car, *, repeats: bool = False) -> None:
        self.car = car
        self._repeats = repeats
        self._calls = 0
        self._route: object = None
        self._step: int | None = None

    def fields(self) -> dict[str, object]:
        """Return what the receiver does not know yet."""
        car = self.car
        is_due = not self._calls or (self._repeats and self._calls % REPEATED_EVERY == 0)
        self._calls += 1
        news: dict[str, object] = {}

        route = None if car.journey is None else car.journey.route
        if is_due or route is not self._route:
            self._route = route
            places = () if route is None else route.places
            longest = max((len(place.encode()) for place in places), default=1)
            news["route"] = places[-ROUTE_LETTERS_MAX // max(1, longest) :]
        if is_due or car.step != self._step:
            self._step = car.step
            numbers = range(car.step - STEPS_BEHIND, car.step + STEPS_AHEAD + 1)
            label = car.roads.finder.label
            news["step"] = car.step
            news["itinerary"] = {
                str(number): step_words(car.steps[number], label, starts_s=car.starts_s)
                for number in numbers
                if number in car.steps
            }
        return news


def step_words(step: Step, label: Callable[[str], str], *, starts_s: float) -> str:
    """Return a step for people.

    Args:
        label: Returns what people call a place.
        starts_s: The car's start, which is the default of a departure. [simulated s]
    """
    match step:
        case Drive():
            leaves = _at(", leave at", step.depart_s if step.depart_s > starts_s else None)
            return f"drive to {label(step.to)}{leaves}{_at(', be there at', step.wanted_arrival_s)}"
        case Charge():
            wanted = "" if step.to_percent is None else f" to {step.to_percent:g} %"
            if step.energy_wh:
                wanted = f" {step.energy_wh / WH_PER_KWH:.1f} kWh"
            seller = f" at {step.seller}" if step.seller else ""
            return (
                f"charge{wanted}{seller}{_at(' by', step.by_s)}{_at(', leave at', step.leaves_s)}"
            )
        case Park():
            near = f" near {label(step.near)}" if step.near else ""
            return f"park for {rough_duration(step.duration_s)}{near}"
        case Buy():
            return f"buy {step.item}"
        case Leave():
            return "leave the car park"


def _at(words: str, time_s: float | None) -> str:
    """Return some words and a time of day; nothing if there is no time."""
    if time_s is None:
        return ""
    hours, seconds = divmod(round(time_s), S_PER_HOUR)
    return f"{words} {hours % 24:02}:{seconds // S_PER_MINUTE:02}"
