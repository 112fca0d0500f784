"""Plays generated cases, and counts bad outcomes without an alert, and alerts on healthy runs."""

import argparse
import io
import multiprocessing
import signal
import sys
import time
import traceback
from collections import Counter
from contextlib import redirect_stderr, redirect_stdout

from tests.ordinary.silence import buildings, nights, parking, sites
from tests.ordinary.sites.__main__ import say, warm_up

COMMAND = "python -m tests.ordinary.silence"
GENERATORS = {"sites": sites, "buildings": buildings, "nights": nights, "parking": parking}

PROCESSOR_MAX_S = 300
"""A play that needs more has a busy loop."""

NOISY_SHARE = 0.02
"""The share of the healthy runs that may fail `status --check` although no car waits."""


def played(generator, seed):
    """Return a seed's run, or why it has crashed, and its processor time."""

    def give_up(*_):
        raise SystemExit("a busy loop")

    signal.signal(signal.SIGVTALRM, give_up)
    signal.setitimer(signal.ITIMER_VIRTUAL, PROCESSOR_MAX_S)
    try:
        with redirect_stdout(io.StringIO()), redirect_stderr(io.StringIO()):
            run = GENERATORS[generator].run(seed)
    except BaseException:  # noqa: BLE001 (one seed must not end the others)
        run = traceback.format_exc()[-1_500:]
    return run, time.process_time()


def first_of_each(alerts):
    return {(each.place, each.kind): each for each in reversed(alerts)}.values()


def report(run, totals, *, is_verbose):
    is_healthy = not run.causes
    totals.update(
        healthy=is_healthy,
        failing=is_healthy and bool(run.alerts),
        needless=bool(run.needless),
        lasting=len(run.lasting),
        invisible=sum(not each.is_visible for each in run.lasting),
        silent=len(run.silent),
        untrue=bool(run.untrue),
    )
    for each in run.outcomes if is_verbose else run.lasting:
        say(f"    {'SILENT' if each in run.silent else 'outcome'}: {each}")
    for each in first_of_each(run.alerts) if is_verbose or is_healthy or run.lasting else ():
        say(f"    alert: {each}")
    for each in first_of_each(run.untrue + run.needless):
        say(f"    FALSE ALARM: {each}")


def main():
    parser = argparse.ArgumentParser(prog=COMMAND, description=__doc__)
    parser.add_argument("generator", choices=GENERATORS)
    parser.add_argument("first_seed", type=int)
    parser.add_argument("count", type=int)
    parser.add_argument("--verbose", action="store_true", help="show each outcome and alert")
    options = parser.parse_args()

    if options.generator == "sites" and options.count > 2:
        warm_up()
    totals = Counter(healthy=0)  # An empty one would keep the booleans of its first update.
    with multiprocessing.get_context("fork").Pool(1, maxtasksperchild=1) as pool:
        for seed in range(options.first_seed, options.first_seed + options.count):
            run, took_s = pool.apply(played, (options.generator, seed))
            if isinstance(run, str):
                totals["crashed"] += 1
                say(f"seed {seed} has CRASHED: {run}")
            else:
                say(f"seed {seed}, {took_s:.1f} s: {', '.join(run.causes) or 'healthy'}")
                report(run, totals, is_verbose=options.verbose)

    say(
        f"of {options.count} {options.generator}: {totals['lasting']} outcomes of 20 minutes,"
        f" {totals['silent']} silent, {totals['invisible']} that no device could show;"
        f" {totals['untrue']} runs with an untrue alert; {totals['crashed']} crashed"
    )
    say(
        f"of {totals['healthy']} healthy runs, {totals['failing']} fail the check:"
        f" {totals['needless']} needlessly, the others for a real wait or overload"
    )
    is_noisy = totals["needless"] > NOISY_SHARE * totals["healthy"]
    return int(is_noisy or any(totals[each] for each in ("silent", "untrue", "crashed")))


if __name__ == "__main__":
    sys.exit(main())
