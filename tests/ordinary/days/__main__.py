"""Plays generated days of real cars, and prints the rates and the failures by cause."""

import argparse
import gc
import logging
import time
from collections import defaultdict

import structlog

from tests.ordinary.days.judge import EVENING_SERVICES, TollOutcome, crashed_visits, visits
from tests.ordinary.days.plan import SOURCES, generated_day
from tests.ordinary.days.stage import play

COMMAND = "python -m tests.ordinary.days"


def say(*words):
    print(*words, flush=True)  # noqa: T201


def show_rate(title, results):
    if results:
        say(f"{title}: {sum(results)} of {len(results)} ({sum(results) / len(results):.1%})")


def show_rates(found):
    """Visits at another operator's post, and those of the evening, have only rates of their own."""
    every = [each for _, each in found]
    counted = [each for each in every if each.service not in {"elsewhere", *EVENING_SERVICES}]
    show_rate("\nall visits", [not each.fault for each in counted])
    for service in sorted({each.service for each in every}):
        show_rate(f"  {service}", [not each.fault for each in every if each.service == service])
    for source in SOURCES:
        show_rate(f"  with {source}", [not each.fault for each in counted if each.source == source])
    show_rate("failures with a true line", [each.is_reported for each in counted if each.fault])
    empty = [each for each in every if each.fault == "empty"]
    show_rate("empty cars with a true line", [each.is_reported for each in empty])
    outcomes = [each.outcome for each in every]
    words = ("right", "empty", "accepted", "wrong")
    say(", ".join(f"{sum(word in each for each in outcomes)} {word}" for word in words))
    say(f"losses beyond the threat model: {sum(not each.is_loss_accepted for each in every)}")
    say(f"visits that cost a cent or more too much: {sum(each.lost >= 0.01 for each in every)}")
    say(f"largest loss: {max((each.lost for each in every), default=0):.2f}")

    by_cause = defaultdict(list)
    for seed, visit in found:
        if visit.fault:
            by_cause[" and ".join(visit.causes) or "unknown cause"].append((seed, visit))
    for cause, failed in sorted(by_cause.items(), key=lambda each: -len(each[1])):
        say(f"{cause}: {len(failed)}")
        for seed, visit in failed:
            say(f"  {described(visit)}: {COMMAND} {seed} 1 --verbose")


def described(visit):
    words = [visit.car, visit.service, visit.fault, visit.outcome]
    words += ["not told"] * (not visit.is_reported)
    return ", ".join(words + [f"{visit.lost:.2f} lost"] * (not visit.is_loss_accepted))


def show_day(day, outcomes):
    say(f"cameras {day.cameras}, roof {day.has_roof}, fee {day.start_fee}", *day.strangers)
    say(f"bend {day.bend_radius_m:.0f} m, tunnel {day.has_tunnel}, outage at {day.outage_s:.0f} s")
    say(*day.toll_visitors)
    for car in outcomes:
        if isinstance(car, TollOutcome):
            say(car)
            continue
        waits = (f"{key} {car.waits_s[key]} s to {at_s:.0f};" for key, at_s in car.passed_s.items())
        say(f"\n{car.plan}\n ", *waits, f"cable at {car.plugged_s:.0f}; {car.percent:.0f} %")
        for at_s, line in car.lines:
            say(f"  {at_s:5} {line}")
        if car.evening:
            say(f"  {car.evening}")


def main():
    parser = argparse.ArgumentParser(prog=COMMAND, description=__doc__)
    parser.add_argument("first_seed", type=int)
    parser.add_argument("count", type=int)
    parser.add_argument("--verbose", action="store_true", help="show each car and its lines")
    parser.add_argument("--exact", action="store_true", help="use the product's intervals (slow)")
    options = parser.parse_args()
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.CRITICAL))
    gc.freeze()
    gc.set_threshold(50_000)

    found = []
    for seed in range(options.first_seed, options.first_seed + options.count):
        day, began_s = generated_day(seed), time.process_time()
        try:
            own = visits(day, outcomes := play(day, is_exact=options.exact))
        except KeyboardInterrupt:
            break
        except Exception as error:
            if options.count == 1:
                raise
            outcomes, own = [], crashed_visits(day, error)
        found += [(seed, each) for each in own]
        failed = (f"[{described(each)}]" for each in own if each.fault)
        say(f"day {seed}: {len(own)} visits, {time.process_time() - began_s:.1f} s", *failed)
        if options.verbose:
            show_day(day, outcomes)
    show_rates(found)


if __name__ == "__main__":
    main()
