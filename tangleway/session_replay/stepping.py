"""Plays a replay one step at a time, with the watts and the further load that a script sets."""

import copy
from collections.abc import Mapping
from typing import Any, Self

from charger_agent import SiteState, WattsCheck
from ledger_core.units import S_PER_HOUR, W_PER_KW, WH_PER_KWH
from tangleway.basics.quantity_text import kw_text
from tangleway.session_replay.own_rules import OwnRules
from tangleway.session_replay.playing import QUARTER_S, PastSite, paid_price, quarters_of

DIGITS = 9
"""A step's figures are rounded only to hide floating-point noise, so that they still add up."""


class SteppedRules(OwnRules):
    """A site that pauses at each multiple of `step_s`. The arguments are those of `OwnRules`."""

    def __init__(self, site: PastSite, **arguments: Any) -> None:  # noqa: ANN401 (passed on)
        super().__init__(site, **arguments)
        has_sellers = self._selling is not None
        self._check = WattsCheck(self.names.known, is_returned=False, has_sellers=has_sellers)
        self._step_caps_w: dict[str, int] = {}
        self._other_w = 0
        self._other_wh = [0.0] * site.quarters
        """The energy of the script's further load in each quarter hour. [Wh]"""
        self._quarter_cost = 0.0
        """What earlier steps have reported of the current quarter hour's cost."""
        self._overload_w = 0.0
        """The largest flow above the limit to which the further load has contributed. [W]"""
        self.state: SiteState | None = None
        """The state before the next step; None at the end."""
        self._play_until(site.since_s)

    def __deepcopy__(self, memo: dict[int, Any]) -> Self:
        """Share the input and the cars that have left, which would be slow to copy."""
        twin = copy.copy(self)
        memo[id(self)] = twin
        shared = (self._site, self._per_kwh, self._selling, self.state)
        memo.update({id(each): each for each in shared})
        for flat in (self._charges, self._other_wh, self.names.known, self.outlets):
            memo[id(flat)] = copy.copy(flat)
        plugged = {id(car): copy.copy(car) for _, _, car in self._leaving}
        memo.update(plugged)
        memo[id(self.cars)] = [plugged.get(id(car), car) for car in self.cars]
        vars(twin).update(copy.deepcopy(vars(self), memo))
        return twin

    @property
    def warnings(self) -> list[str]:
        """Probable mistakes in the steps so far."""
        warnings = [*super().warnings, *filter(None, [self._check.warning])]
        if self._overload_w:
            warnings.append(
                f"other_kw has brought the connection to {kw_text(self._overload_w)} kW, which"
                " is beyond limit_kw: keep your own load within the limit, and give it in kW"
            )
        return warnings

    @property
    def others_w(self) -> list[float]:
        """The mean power of the building and the further load in each quarter hour. [W]"""
        pairs = zip(self._site.others_w, self._other_wh, strict=True)
        return [power_w + other_wh * S_PER_HOUR / QUARTER_S for power_w, other_wh in pairs]

    @property
    def building_w(self) -> float:
        """The building's mean load in the next step; 0 at the end. [W]"""
        if self.state is None:
            return 0.0
        parts = quarters_of(self._now_s, self._step_end_s)
        energy_wh = sum(self._site.used_w(quarter) * hours for quarter, hours in parts)
        return round(energy_wh * S_PER_HOUR / self.state.next_call_s, DIGITS)

    def step(self, watts: Mapping[str, float], *, other_w: int) -> dict[str, float]:
        """Play the next step, and return its row. Invalid watts change nothing.

        Args:
            other_w: Further load on the connection during this step. [W]
        """
        assert self.state is not None, "the replay has not ended"
        self._step_caps_w = self._check.checked(watts, self.state)
        self.names.check(watts, source="step got")
        state = self.state
        since_s = self._now_s
        until_s = self._step_end_s
        others_w = self.building_w + other_w
        missed_wh = self._outcome.missed_wh
        at = self._quarter - self._site.first_quarter
        earlier_wh = self.quarters_wh[at]
        sold_earlier_wh = self.sold_wh[at]

        self._other_w = other_w
        self._distribute_at_s = since_s
        self._play_until(until_s)

        cars_wh = 0.0
        sold_wh = 0.0
        cost = 0.0
        grid_cost = 0.0
        for quarter, hours in quarters_of(since_s, until_s):
            at = quarter - self._site.first_quarter
            part_wh, earlier_wh = self.quarters_wh[at] - earlier_wh, 0.0
            sold_part_wh, sold_earlier_wh = self.sold_wh[at] - sold_earlier_wh, 0.0
            grid_wh = part_wh + (self._site.others_w[at] + other_w) * hours
            self._other_wh[at] += other_w * hours
            cars_wh += part_wh
            cost += self._book_cost(quarter)
            grid_cost += self._per_kwh[at] * max(0.0, grid_wh) / WH_PER_KWH
            if self._selling:
                per_wh = self._selling.per_kwh[at] / WH_PER_KWH
                sold_wh += sold_part_wh
                cost -= per_wh * sold_part_wh
                grid_cost -= per_wh * min(sold_part_wh, max(0.0, -grid_wh))

        cars_w = cars_wh * S_PER_HOUR / state.next_call_s
        grid_w = round(cars_w + others_w)
        if grid_w * other_w > 0 and abs(grid_w) > max(self._site.limit_w, abs(self._overload_w)):
            self._overload_w = grid_w
        row = {
            "hour": state.time_s / S_PER_HOUR,
            "kw": cars_w / W_PER_KW,
            "kwh": cars_wh / WH_PER_KWH,
            "cost": cost,
            "missing_kwh": (self._outcome.missed_wh - missed_wh) / WH_PER_KWH,
            "building_kw": others_w / W_PER_KW,
            "grid_kw": (cars_w + others_w) / W_PER_KW,
            "grid_cost": grid_cost,
            "sold_kwh": sold_wh / WH_PER_KWH,
        }
        return {key: round(value, DIGITS) + 0.0 for key, value in row.items()}  # Never -0.0.

    @property
    def _step_end_s(self) -> int:
        return min((int(self._now_s) // self._step_s + 1) * self._step_s, self._site.until_s)

    def _play_until(self, until_s: int) -> None:
        self.play(until_s=until_s)
        self._stop_nearly_full_cars()
        self.state = None
        if until_s < self._site.until_s:
            room_w = self._site.room_w(self._quarter)
            self.state = self._site_state(room_w, next_call_at_s=self._step_end_s)

    def _book_cost(self, quarter: int) -> float:
        """Return how much the cost of a quarter hour's charging has grown since the last step.

        The tables offset a surplus within a whole quarter hour, so a short step may correct the
        cost of the steps before it.
        """
        at = quarter - self._site.first_quarter
        past_s = self._now_s - quarter * QUARTER_S
        is_over = past_s >= QUARTER_S or self.state is None
        building_wh = self._site.others_w[at] * (QUARTER_S if is_over else past_s) / S_PER_HOUR
        cars_wh = self.quarters_wh[at] + self.sold_wh[at]
        price = paid_price(self._per_kwh[at], cars_wh, others_wh=building_wh + self._other_wh[at])
        cost = price * cars_wh / WH_PER_KWH
        booked = self._quarter_cost
        self._quarter_cost = 0.0 if is_over else cost
        return cost - booked

    def _used_w(self) -> int:
        return self._site.used_w(self._quarter) + self._other_w

    def _current_caps_w(self) -> dict[str, int]:
        return self._caps_w | self._step_caps_w
