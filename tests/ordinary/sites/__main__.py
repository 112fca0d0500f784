"""Plays generated sites with imperfect devices and passing troubles, and prints what fails."""

import argparse
import gc
import io
import json
import os
import signal
import sys
import traceback
from collections import Counter
from contextlib import ExitStack, nullcontext, redirect_stderr, redirect_stdout
from unittest.mock import patch

import structlog

from tests.ordinary.pins import plan_of
from tests.ordinary.sites import night_prices
from tests.ordinary.sites.cable import story_s
from tests.ordinary.sites.judge import Accepted, Failure, findings, outcome
from tests.ordinary.sites.page_judge import sums
from tests.ordinary.sites.plan import STATIONS, Device, Plan, generated_plan
from tests.ordinary.sites.supply_judge import judged
from tests.ordinary.sites.supply_plan import SuppliedPlan, with_limits
from tests.ordinary.sites.supply_stage import play
from tests.ordinary.sites.twin_judge import played_with_twin

COMMAND = "python -m tests.ordinary.sites"

PROCESSOR_MAX_S = 120
"""A play that needs more has a busy loop."""


def say(*words):
    print(*words, file=sys.__stdout__, flush=True)


def warm_up():
    """Load modules and compile pages once, instead of once for each seed."""
    with redirect_stdout(io.StringIO()):
        for driver in (*STATIONS, "keba"):
            play(Plan(driver, 16, 16, {1: Device()}, story_s=0, heals_s=0))
    gc.freeze()


def played_aloud(plan, play=play):
    """Play, and print events, the log and all currents in the order of their times."""
    lines = []

    def note(*words):
        lines.append((story_s(), " ".join(map(str, words))))

    def log(_logger, level, event):
        if level != "debug" and event["event"] not in {"state", "receipt"}:
            note("  log:", *(f"{each}"[:200] for each in event.values()))
        raise structlog.DropEvent

    structlog.configure(processors=[log])
    try:
        with patch("tests.harm_search.shortcuts.unlogged", nullcontext):
            record = play(plan, note)
        traces = record.traces.values()
        for at_s in {at_s for each in traces for at_s in each.changes_s}:
            amperes = [round(each.power_w(at_s) / plan.ampere_w, 1) for each in traces]
            lines.append((at_s, f"A: {amperes}"))
    finally:
        for at_s, line in sorted(lines, key=lambda each: each[0]):
            say(f"{at_s:5.0f} s", line)
    return record


def played_and_judged(plan, player):
    if isinstance(plan, SuppliedPlan):
        return (record := player(plan)), judged(plan, record, findings)
    return played_with_twin(plan, player)


def night_findings(night, *, is_verbose):
    """Return what is wrong at the same site with night prices, if its seed has drawn them."""
    if night is None:
        return []
    record = played_aloud(night, night_prices.play) if is_verbose else night_prices.play(night)
    found = night_prices.failures(night, record)
    return [each._replace(detail=f"with night prices: {each.detail}") for each in found]


def findings_in_child(plan, *, is_verbose, night=None):
    """Return the findings, and the sums of money.

    A child process plays, so that seeds share no state, and a busy loop ends.
    """
    reader, writer = os.pipe()
    if child := os.fork():
        os.close(writer)
        with os.fdopen(reader) as pipe:
            text = pipe.read()
        os.waitpid(child, 0)
        rows, euros = json.loads(text or '[[[false, "crash", 0, "a busy loop"]], {}]')
        return [(Accepted if accepted else Failure)(*each) for accepted, *each in rows], euros

    signal.setitimer(signal.ITIMER_VIRTUAL, PROCESSOR_MAX_S)
    try:
        with ExitStack() as stack:
            stack.enter_context(redirect_stdout(io.StringIO()))
            stack.enter_context(redirect_stderr(io.StringIO()))
            record, found = played_and_judged(plan, played_aloud if is_verbose else play)
            euros = sums(plan, record)
            found += night_findings(night, is_verbose=is_verbose)
    except BaseException:  # noqa: BLE001 (the child must never return)
        found = [Failure("crash", 0, traceback.format_exc()[-3_000 if is_verbose else -300 :])]
        euros = {}
    rows = [[isinstance(each, Accepted), *each] for each in found]
    os.write(writer, json.dumps([rows, euros]).encode())
    os._exit(0)


def chosen_plan(seed, options):
    if not (options.perfect or options.calm):
        return plan_of("sites_with_limits" if options.limits else "sites", seed)
    plan = generated_plan(
        seed,
        is_imperfect=not options.perfect,
        is_troubled=not options.calm,
        is_varied=not options.limits,
    )
    return with_limits(plan, seed) if options.limits else plan


def main():
    parser = argparse.ArgumentParser(prog=COMMAND, description=__doc__)
    parser.add_argument("first_seed", type=int)
    parser.add_argument("count", type=int)
    parser.add_argument("more_seeds", type=int, nargs="*", help="single seeds to play as well")
    parser.add_argument("--verbose", action="store_true", help="show currents, pages and the log")
    parser.add_argument("--perfect", action="store_true", help="give the devices no flaws")
    parser.add_argument("--calm", action="store_true", help="leave out the troubles")
    parser.add_argument("--limits", action="store_true", help="add a building, circuits and more")
    options = parser.parse_args()

    seeds = [*range(options.first_seed, options.first_seed + options.count), *options.more_seeds]
    if len(seeds) > 2:
        warm_up()
    outcomes, causes, euros = Counter(), Counter(), Counter()
    for seed in seeds:
        plan = chosen_plan(seed, options)
        began_s = sum(os.times()[2:4])
        is_usual = not (options.perfect or options.calm or options.limits)
        has_night = is_usual and night_prices.has_night_prices(seed)
        night = plan_of("sites_at_night", seed) if has_night else None
        if options.verbose:
            say(plan, *[night] if night else [])
        found, own_euros = findings_in_child(plan, is_verbose=options.verbose, night=night)
        euros.update(own_euros)
        outcomes[outcome(found)] += 1
        causes.update({each.cause for each in found})

        took_s, kinds = sum(os.times()[2:4]) - began_s, [each.kind for each in plan.troubles]
        say(
            f"site {seed} is {outcome(found)}: {plan.driver}, {plan.rated_w} W, {took_s:.1f} s,",
            kinds + ["night prices"] * bool(night),
        )
        for each in found:
            kind = "accepted: " * isinstance(each, Accepted)
            say(f"    {kind}{each.cause} at outlet {each.outlet}: {each.detail}")
    say("sites with each cause:", dict(sorted(causes.items())))
    unnamed = outcomes.pop("wrong and empty", 0)
    outcomes["empty"] += unnamed
    counts = ", ".join(f"{outcomes[it]} {it}" for it in ("right", "accepted", "empty", "wrong"))
    say(
        f"given away after doubtful gaps: {euros['given']:.2f} €, beside a revenue of",
        f"{euros['revenue']:.2f} €; of that, to cars that had stayed: {euros['stayed']:.2f} €",
    )
    say(f"empty sites that the threat model does not accept: {unnamed}")
    say(f"of {len(seeds)} sites: {counts}; to see one: {COMMAND} SEED 1 --verbose")
    return int(outcomes["wrong"] + unnamed > 0)


if __name__ == "__main__":
    sys.exit(main())
