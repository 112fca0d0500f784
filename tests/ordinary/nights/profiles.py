"""Compares how many charging profiles plain stations get from this checkout and from another one.

Each checkout plays the same nights with its own Python, in `.venv`.
"""

import argparse
import io
import subprocess
import sys
from contextlib import redirect_stdout
from pathlib import Path
from unittest.mock import patch

MORE_MAX = 0.1


def count_profiles(seed):
    """Return the profiles of a night, also those in requests to start, in the current folder."""
    sys.path[0] = ""
    from tangleway.lab.fakes.ocpp_station import FakeStation
    from tests.ordinary.nights.garage import play
    from tests.ordinary.nights.plan import generated_night

    night, answer, profiles = generated_night(seed), FakeStation.answer, []
    night.habits = {}

    def count(station, action, payload):
        if action == "SetChargingProfile" or "chargingProfile" in payload:
            profiles.append(action)
        return answer(station, action, payload)

    with patch.object(FakeStation, "answer", count), redirect_stdout(io.StringIO()):
        play(night)
    return len(profiles)


def counted_in(checkout, seed):
    command = [checkout / ".venv/bin/python", Path(__file__).absolute(), str(seed), "1"]
    return int(subprocess.run(command, cwd=checkout, stdout=subprocess.PIPE, check=True).stdout)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("first_seed", type=int)
    parser.add_argument("count", type=int)
    parser.add_argument("other", nargs="?", type=Path, help="without it, only count here")
    options = parser.parse_args()
    seeds = range(options.first_seed, options.first_seed + options.count)
    if options.other is None:
        print(sum(map(count_profiles, seeds)))  # noqa: T201
        return

    here = there = 0
    for seed in seeds:
        own, other = counted_in(Path.cwd(), seed), counted_in(options.other.absolute(), seed)
        here, there = here + own, there + other
        print(f"night {seed}: {own} here, {other} there", flush=True)  # noqa: T201
    print(f"{here} profiles here, {there} there: {here / there - 1:+.1%}")  # noqa: T201
    sys.exit(here > there * (1 + MORE_MAX))


if __name__ == "__main__":
    main()
