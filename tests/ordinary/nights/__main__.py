"""Plays generated nights in a garage, and prints the rates and the failures by cause."""

import argparse
import hashlib
import io
import time
from collections import Counter
from contextlib import redirect_stdout

from tests.ordinary.nights.garage import play
from tests.ordinary.nights.judge import (
    Failure,
    at_once,
    failures,
    findings_by_car,
    is_counted_apart,
    outcome_of,
    overloads,
    worth,
)
from tests.ordinary.nights.plan import FREE_IDLE_H, generated_night, time_of_day
from tests.ordinary.pins import plan_of

COMMAND = "python -m tests.ordinary.nights"


def say(*words):
    print(*words, flush=True)  # noqa: T201


def totals_of(night, outcomes):
    totals, fair = Counter(), at_once(night)
    for each in overloads(night, outcomes):
        totals["brief overloads"] += each.is_accepted
        totals["brief overloads s"] += each.seconds * each.is_accepted
    for stay, found in findings_by_car(night, outcomes).items():
        outcome = outcomes[stay]
        totals["apart" if is_counted_apart(night, stay, outcome) else "stays"] += 1
        totals[outcome_of(found)] += bool(found) or not is_counted_apart(night, stay, outcome)
        totals["revenue"] += outcome.paid
        totals["given"] += outcome.given
        totals["idle fees"] += max(0, outcome.billed_idle_h - FREE_IDLE_H) * night.fee
        totals["cold"] += any(each.cause == "no preheating" for each in found)
        totals["early"] += stay.payer != "visitor" and stay.leaves < stay.ready
        totals["preheating"] += outcome.has_preheated
        is_overnight = stay.comes < 24 < stay.ready <= stay.leaves
        if stay.payer == "member" and is_overnight and not stay.timer:
            totals["members"] += 1
            totals["paid"] += worth(night, outcome.cable)
            totals["at once"] += outcome.kwh * fair[stay].cost / fair[stay].kwh
    return totals


def show_stays(night, outcomes):
    say(f"{night.driver}, outlets of {night.outlet_a} A, fee {night.fee}", *night.outages)
    say("habits of stations:", night.habits)
    for stay, outcome in outcomes.items():
        say(f"\n{stay}\n  {outcome.kwh:.2f} kWh for {outcome.paid:.2f}", *outcome.alerts)
        say("".join(f"  {line}\n" for line in outcome.lines), " drawn/offered A:", *_steps(outcome))


def _steps(outcome):
    before = None
    for value in outcome.cable:
        if before != (before := value.state):
            yield f"{time_of_day(value.hour)} {value.drawn_a:g}/{value.offered_a:g},"


def show_rates(totals, found):
    counts = Counter(failure.cause for _, failure in found)
    short = ("short battery", "short minimum charge", "no power")
    served = totals["stays"] - sum(counts[each] for each in short)
    saved = totals["at once"] - totals["paid"]
    say(f"\nstays served: {served} of {totals['stays']} ({served / (totals['stays'] or 1):.1%})")
    say("cars:", ", ".join(f"{totals[it]} {it}" for it in ("right", "accepted", "empty", "wrong")))
    say(f"visitors refused during an outage, counted apart: {totals['apart']}")
    say(f"{totals['members']} overnight members save {saved / (totals['at once'] or 1):.1%}")
    say(f"cars that left before their standing departure time: {totals['early']}")
    say(f"preheated: {totals['preheating'] - totals['cold']} of {totals['preheating']}")
    say(
        "overloads by a station's habit, ended within two minutes:",
        f"{totals['brief overloads']}, together {totals['brief overloads s']:.0f} s",
    )
    say(
        f"given away after doubtful gaps and for agents' trials: {totals['given']:.2f} €,",
        f"beside a revenue of {totals['revenue']:.2f} €; idle fees: {totals['idle fees']:.2f} €",
    )
    always = ("overload", "wrong bill", "wrong account", "unfair fee", "short minimum charge")
    for cause in dict.fromkeys((*always, *counts)):
        say(f"{cause}: {counts[cause]}")
        for seed, failure in found:
            if failure.cause == cause:
                say(f"  outlet {failure.outlet}, {failure.detail}: {COMMAND} {seed} 1 --verbose")


def main():
    parser = argparse.ArgumentParser(prog=COMMAND, description=__doc__)
    parser.add_argument("first_seed", type=int)
    parser.add_argument("count", type=int)
    parser.add_argument("--verbose", action="store_true", help="show each stay and its currents")
    parser.add_argument("--exact", action="store_true", help="use the product's intervals (slow)")
    parser.add_argument("--minimum", type=float, metavar="KWH", help="set every minimum charge")
    parser.add_argument("--plain", action="store_true", help="give the stations no habits")
    options = parser.parse_args()

    totals, found = Counter(), []
    for seed in range(options.first_seed, options.first_seed + options.count):
        night = plan_of("nights", seed)
        if options.plain:
            night = generated_night(seed, has_plain_stations=True)
        began_s = time.process_time()
        for stay in night.stays:
            stay.minimum_kwh = options.minimum
        try:
            with redirect_stdout(io.StringIO()):
                outcomes = play(night, is_exact=options.exact)
        except Exception as error:
            if options.verbose:
                raise
            outcomes, own = {}, [Failure("crash", 0, repr(error))]
        else:
            own = failures(night, outcomes)
        totals.update(totals_of(night, outcomes))
        found += [(seed, each) for each in own]

        # The digest shows whether a change of the code has changed any current.
        currents = hashlib.sha256(repr([each.cable for each in outcomes.values()]).encode())
        say(
            f"night {seed}: {len(night.stays)} stays, currents {currents.hexdigest()[:8]},"
            f" {time.process_time() - began_s:.0f} s",
            *(f"[{each.outlet}: {each.cause}, {each.detail}]" for each in own),
            *([night.habits] if own and night.habits else []),
        )
        if options.verbose:
            show_stays(night, outcomes)
    show_rates(totals, found)


if __name__ == "__main__":
    main()
