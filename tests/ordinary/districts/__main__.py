"""How many drivers of generated districts choose well: `python -m tests.ordinary.districts`.

Its arguments are FIRST_SEED and COUNT. With a count of 1, it also prints the district.
"""

# ruff: noqa: T201, T203

import sys
import time
from collections import Counter
from pprint import pprint

from tests.ordinary.districts.generator import District
from tests.ordinary.districts.judge import MOMENT, Judge
from tests.ordinary.studies.verdicts import play


def main(first_seed=0, count=100):
    totals = Counter()
    for seed in range(first_seed, first_seed + count):
        scenario = District(seed).scenario()
        run, said = play(scenario)
        totals["cars"] += len(scenario["vehicle"])
        if run is None:
            print(f"seed {seed}: {said[0]}")
            totals["wrong"] += len(scenario["vehicle"])
            continue

        judge = Judge(scenario, run)
        if count == 1:
            pprint(scenario | {"road": None}, width=200, compact=True, sort_dicts=False)
            for row in sorted(judge.needs, key=lambda row: row.arrival_h):
                times = (
                    row.arrival_h,
                    row.wait_h,
                    row.agreed,
                    row.start_h,
                    row.charged_h,
                    row.end_h,
                )
                print(row.vehicle, row.origin, row.seller, *times, row.km, row.kwh, row.reason)
        for car, fault in judge.faults.items():
            print(f"seed {seed}: {car} {fault}", flush=True)
        totals["wrong"] += len(judge.faults)
        totals["waited"] += sum(row.wait_h > MOMENT for row in judge.needs)
        totals["left short"] += sum(bool(row.kwh and not row.charged_h) for row in judge.needs)
        totals["gave up"] += sum(bool(row.reason) for row in judge.needs)
        totals["districts with a wrong or missing warning"] += not judge.is_warning_right

    print(*(f"{number} {what}" for what, number in totals.items()), sep=", ")
    print(f"{time.process_time():.0f} s of processor time")
    return 100 * totals["wrong"] > totals["cars"]


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
