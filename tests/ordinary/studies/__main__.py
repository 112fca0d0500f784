"""How many generated studies are right: `python -m tests.ordinary.studies FIRST_SEED COUNT`.

With a count of 1, it also prints the scenario and its tables.
"""

# ruff: noqa: T201, T203

import sys
import time
from collections import Counter, defaultdict
from pprint import pprint
from tempfile import TemporaryDirectory

from tests.ordinary.studies.generator import Study
from tests.ordinary.studies.verdicts import GOOD, VERDICTS, play, verdict


def show(study):
    pprint(study.scenario, width=150, compact=True, sort_dicts=False)
    run, said = play(study.scenario)
    for row in (*run.steps, *run.sales) if run else ():
        print(*row.values())
    print(study.theme, sorted(study.habits), study.slip, said)


def main(first_seed=0, count=500):
    verdicts, causes = Counter(), defaultdict(list)
    for seed in range(first_seed, first_seed + count):
        with TemporaryDirectory() as folder:
            study = Study(seed).write(folder)
            if count == 1:
                show(study)
            found, faults = verdict(study, seed)
        verdicts[found] += 1
        for cause, example in faults.items():
            causes[cause].append(seed)
            print(f"seed {seed}: {cause}: {example[:250]}", flush=True)
        if verdicts.total() % 10 == 0:
            print(f"up to seed {seed}: {dict(verdicts)}", file=sys.stderr, flush=True)

    right = sum(verdicts[each] for each in GOOD)
    print(f"{right} of {count} studies are right ({time.process_time():.0f} s of processor time)")
    for each in VERDICTS:
        print(f"{verdicts[each]:5} {each}")
    for cause, seeds in sorted(causes.items(), key=lambda item: -len(item[1])):
        print(f"{len(seeds):5} x {cause}: python -m tests.ordinary.studies {seeds[0]} 1")
    return right < count


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
