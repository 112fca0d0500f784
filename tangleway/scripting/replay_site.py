"""A replay that a script advances step by step, for learning and for loads of its own.

The steps run from the first arrival to the last departure, and a session that is shorter than a
step gets one step. Negative watts have no effect at an empty outlet. `step` warns if it gets watts
for an outlet but not for a renamed car there, and `result` warns if it is called before the end.

A rule that a script calls at each step gives the same tables as `replay` with that rule as
`control`, if its `step_s` and `control_every_s` both equal the step.
"""

import copy
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Self
from warnings import warn

from charger_agent import ChargingCar, SiteState
from ledger_core import InputError
from ledger_core.units import S_PER_HOUR, W_PER_KW
from tangleway.scripting.replaying import ReplayResult
from tangleway.scripting.reused_objects import watched_objects
from tangleway.session_replay import inputs
from tangleway.session_replay.playing import QUARTER_S
from tangleway.session_replay.stepping import SteppedRules
from tangleway.session_replay.study import ReplayStudy

NO_CONTROL = "control_every_s has no effect without control: set the length of a step with step_s"

UNFINISHED = (
    "the replay has not ended, so in this result cars charge at once for the rest of it: call step"
    " until state is None"
)


class ReplaySite:
    """A replay that your own loop advances, one step for each call of `step`.

    It takes the arguments of `replay`, but `step_s` is 900 by default. With `whole_days=True`, it
    runs from the midnight before the first arrival to the midnight after the last departure.

    Raises:
        InputError: An argument has a mistake.
    """

    def __init__(
        self,
        sessions: object,
        *,
        limit_kw: float | None = None,
        max_kw: float | None = None,
        prices: object = None,
        selling_prices: object = None,
        round_trip_percent: float = 100,
        building_kw: object = 0,
        control: Callable[[SiteState], Mapping[str, float]] | str | None = None,
        control_every_s: int = QUARTER_S,
        sharing: Callable[[ChargingCar], object] | str | None = None,
        step_s: int | None = None,
        whole_days: bool = False,
        time_zone: str = "",
        columns: Mapping[str, str] | None = None,
        dates: str | None = None,
        decimal: str = "",
    ) -> None:
        step_s = QUARTER_S if step_s is None else step_s
        try:
            inputs.number(step_s, "step_s", least=1, most=S_PER_HOUR)
            self._study = ReplayStudy(
                sessions,
                limit_kw=limit_kw,
                max_kw=max_kw,
                prices=prices,
                selling_prices=selling_prices,
                round_trip_percent=round_trip_percent,
                building_kw=building_kw,
                control=control,
                control_every_s=control_every_s,
                sharing=sharing,
                step_s=step_s,
                time_zone=time_zone,
                columns=columns,
                dates=dates,
                decimal=decimal,
                whole_days=bool(whole_days),
                is_stepped=True,
            )
        except InputError as error:  # Its sentence names the argument; our calls only distract.
            raise error.with_traceback(None) from None
        self._rules = self._study.start(SteppedRules)
        self._has_control = control is not None
        self._warnings: tuple[str, ...] = ()

        with watched_objects([control, sharing]) as reused:
            self._warn((*reused, *self._study.input_warnings()))
        if control is None and control_every_s not in (QUARTER_S, step_s):
            self._warn([NO_CONTROL])

    @property
    def state(self) -> SiteState | None:
        """The site before the next step, perhaps without cars; None after the last step."""
        return self._rules.state

    @property
    def building_kw(self) -> float:
        """The building's mean load in the next step, without `other_kw`; negative for a surplus."""
        return self._rules.building_w / W_PER_KW

    def step(
        self, watts: Mapping[str, float] | None = None, *, other_kw: float = 0
    ) -> dict[str, float]:
        """Play one step, and return its power, cost and missing energy.

        Args:
            watts: The highest power by outlet; negative to sell. Other outlets follow `control`, or
                charge at once.
            other_kw: Further load during this step, such as a battery's; negative if it supplies.

        Raises:
            InputError: The replay has ended, or `other_kw` is no number.
            TypeError: `watts` is no dict.
            ValueError: `watts` has an unknown outlet or an invalid power.
            Exception: Whatever `control` or `sharing` has raised.
        """
        if self._rules.state is None:
            raise InputError("the replay has ended: call step only while state is not None")
        other_w = round(W_PER_KW * inputs.number(other_kw, "other_kw"))
        row = self._rules.step({} if watts is None else watts, other_w=other_w)
        if self._rules.names.warning:
            self._warn([self._rules.names.warning])
        if self.state is None:  # A learning loop may never ask for the result.
            self._warn(self._study.outcome_warnings(self._rules))
        return row

    def result(self) -> ReplayResult:
        """Return the tables of `replay`. Before the end, a copy plays the rest without watts."""
        site = self
        if self.state is not None:
            site = self.copy()
            if not self._has_control:
                site._warn([UNFINISHED])  # noqa: SLF001 (the same class)
            while site.state is not None:
                site.step()
        fields = self._study.result_fields(site._rules)  # noqa: SLF001
        return ReplayResult(**fields | {"warnings": site._warnings})  # noqa: SLF001

    def copy(self) -> Self:
        """Return an independent site at the same moment, for example to try a decision."""
        return copy.deepcopy(self)

    __copy__ = copy

    def __deepcopy__(self, memo: dict[int, Any]) -> Self:
        twin = object.__new__(type(self))
        memo[id(self)] = twin
        memo[id(self._study)] = self._study
        vars(twin).update(copy.deepcopy(vars(self), memo))
        return twin

    def __repr__(self) -> str:
        if (state := self.state) is None:
            return "<ReplaySite: ended>"
        return (
            f"<ReplaySite: hour {state.time_s / S_PER_HOUR:g}, cars to charge: {len(state.cars)}>"
        )

    def _warn(self, sentences: Iterable[str]) -> None:
        for sentence in sentences:
            if sentence not in self._warnings:
                self._warnings += (sentence,)
                warn(sentence, stacklevel=3)
