"""Counts the cars whose day did not go as planned, because they distort a study's totals."""

from collections.abc import Iterable

from scenarios.checks.steps import MISSING_WH, TakenStep


def unmet_needs_warning(steps: Iterable[TakenStep]) -> str:
    """Return one sentence on the cars that left short or gave up; empty if there are none."""
    cars = set()
    gave_up = set()
    short = set()
    for step in steps:
        cars.add(step.vehicle)
        if step.ended_s is None or step.is_cut_off:
            continue
        if step.reason:
            gave_up.add(step.vehicle)
        elif step.delivered_wh < step.wanted_wh - MISSING_WH:
            short.add(step.vehicle)

    counts = {"left a charger short of energy": len(short), "gave up a step": len(gave_up)}
    facts = " and ".join(f"{count:,} {what}" for what, count in counts.items() if count)
    if not facts:
        return ""
    return f"not all cars kept their plans (of {len(cars):,}, {facts}): see the run's steps"
