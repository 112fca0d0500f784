"""Plays generated days at an office with a solar roof, and prints how much sun its cars get."""

import argparse
import sys

from tests.ordinary.solar import studies
from tests.ordinary.solar.judge import SHORT_KWH, judge, total
from tests.ordinary.solar.plan import SKIES, STEP_S, TROUBLES, generated_day
from tests.ordinary.solar.stage import play

COMMAND = "python -m tests.ordinary.solar"

AGREES_POINTS = 2
"""How far the solar shares of a replay and a simulation may differ. [percentage points]"""


def say(*words):
    print(*words, file=sys.__stdout__, flush=True)


def show_powers(day, record):
    """Print a line each half hour, and whenever a car starts or stops."""
    say(day)
    surplus_w, is_on = day.surplus_w, record.cars_w > 0
    for at in record.grid_w:
        if at * STEP_S % 1_800 == 0 or (is_on[:, at] != is_on[:, at - 1]).any():
            hour, minute = divmod(at * STEP_S // 60, 60)
            say(f"{hour:02}:{minute:02} surplus {surplus_w[at]:5.0f}, cars {record.cars_w[:, at]}")


def play_sites(days, options):
    verdicts = {sky: [] for sky in SKIES}
    for day in days:
        record = play(day, control=options.control, minimum_kwh=options.minimum_kwh)
        verdicts[day.sky].append(verdict := judge(day, record.cars_w, record.grid_w))
        if options.verbose:
            show_powers(day, record)
        if verdict.misses or options.verbose:
            say(f"day {day.seed} misses {verdict.misses}: {verdict}")

    every = [each for some in verdicts.values() for each in some]
    for sky, some in (*verdicts.items(), ("all", every)):
        if some and (sums := total(some)):
            solar, possible = sums.solar_kwh / sums.kwh, sums.possible_kwh / sums.kwh
            say(f"{sky}: {solar:.1%} solar energy, of {possible:.1%} with hindsight")
    say(
        f"{sums.solar_kwh / max(sums.possible_kwh, 1e-9):.1%} of the possible solar energy;"
        f" {sums.short} of {sums.cars - sums.early} punctual cars and {sums.early_short} of"
        f" {sums.early} early leavers are short; {sums.pauses / sums.cars:.2f} pauses for each car;"
        f" {sums.overloads} overloads over 60 s"
    )
    held = sum(not each.misses for each in every)
    say(f"{held} of {len(days)} days hold; to see one: {COMMAND} SEED 1 --verbose")
    return sums.misses + sums.misses_on_average


def play_studies(days, options):
    percents, misses = [], []
    for study in (studies.replayed, studies.simulated):
        runs = [study(day, control=options.control) for day in days]
        percents.append(100 * sum(it.solar_kwh for it in runs) / sum(it.kwh for it in runs))
        short = [day.seed for day, it in zip(days, runs, strict=True) if it.missing_kwh > SHORT_KWH]
        say(f"{study.__name__}: {percents[-1]:.1f}% solar energy; days with a short car: {short}")
        misses += ["short"] * bool(short)
    return misses + ["agreement"] * (max(percents) - min(percents) > AGREES_POINTS)


def main():
    parser = argparse.ArgumentParser(prog=COMMAND, description=__doc__)
    parser.add_argument("first_seed", type=int)
    parser.add_argument("count", type=int)
    parser.add_argument("--studies", action="store_true", help="compare replay and simulation")
    parser.add_argument(
        "--at-once",
        dest="control",
        action="store_const",
        const=None,
        default="surplus",
        help="play without the setting",
    )
    parser.add_argument("--minimum-kwh", type=float, default=0, help="the members' minimum charge")
    parser.add_argument("--trouble", choices=TROUBLES, default="", help="give it to each day")
    parser.add_argument("--verbose", action="store_true", help="show the plan and the powers")
    options = parser.parse_args()

    seeds = range(options.first_seed, options.first_seed + options.count)
    days = [generated_day(seed, options.trouble) for seed in seeds]
    if misses := (play_studies if options.studies else play_sites)(days, options):
        say("missed conditions:", ", ".join(misses))
    return int(bool(misses))


if __name__ == "__main__":
    sys.exit(main())
