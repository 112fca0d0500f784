"""The progress bar of one simulation: its simulated hours, or else the vehicles' steps."""

import math
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from ledger_core.units import S_PER_DAY, S_PER_HOUR, S_PER_MINUTE
from scenarios.simulation.world import World
from tangleway.basics.progress_bars import progress_bar


@contextmanager
def shown_progress(world: World, *, is_wanted: bool) -> Iterator[Callable[[], None]]:
    """Show a bar during a `with` block, and yield the function that brings it up to date.

    The bar has no task or timer of its own, so it cannot change a simulation's result.
    """
    scenario = world.scenario
    vehicles = scenario.vehicle
    clock = world.new_clock()
    is_known = all(table.steps or not table.itinerary for table in vehicles)
    total = sum(table.count * len(table.steps) for table in vehicles) if is_known else None
    hours = math.ceil((scenario.lasts_s or 0) / S_PER_HOUR)

    def update() -> None:
        if bar.disable:
            return
        day, rest_s = divmod(max(0, int(clock.story_s())), S_PER_DAY)
        hour = rest_s // S_PER_HOUR
        minute = rest_s % S_PER_HOUR // S_PER_MINUTE
        bar.set_postfix_str(f"day {day + 1}, {hour:02}:{minute:02}", refresh=False)
        passed_h = max(0, int(clock.story_s() - scenario.begins_s) // S_PER_HOUR)
        bar.update((min(hours, passed_h) if hours else world.watch.step_log.ended) - bar.n)

    unit = "hours" if hours else "steps"
    with progress_bar("simulating", total=hours or total, unit=unit, is_wanted=is_wanted) as bar:
        yield update
