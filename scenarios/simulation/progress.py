"""The progress bar of one simulation: the vehicles' steps, and the simulated time."""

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
    vehicles = world.scenario.vehicle
    clock = world.new_clock()
    is_known = all(table.steps or not table.itinerary for table in vehicles)
    total = sum(table.count * len(table.steps) for table in vehicles) if is_known else None

    def update() -> None:
        if bar.disable:
            return
        day, rest_s = divmod(max(0, int(clock.story_s())), S_PER_DAY)
        hour = rest_s // S_PER_HOUR
        minute = rest_s % S_PER_HOUR // S_PER_MINUTE
        bar.set_postfix_str(f"day {day + 1}, {hour:02}:{minute:02}", refresh=False)
        bar.update(world.watch.step_log.ended - bar.n)

    with progress_bar("simulating", total=total, unit="steps", is_wanted=is_wanted) as bar:
        yield update
