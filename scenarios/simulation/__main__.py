"""Runs simulations: `python -m scenarios.simulation FILE [--trace ID] [--picture] [--times N]`.

Reads random seeds from standard input, one in each line.
"""

import argparse
from pathlib import Path

from scenarios.simulation.orphans import end_with
from scenarios.simulation.seeds import serve

if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("scenario", type=Path)
    parser.add_argument("--trace")
    parser.add_argument("--picture", action="store_true")
    parser.add_argument("--progress", action="store_true")
    parser.add_argument("--times", type=int, default=1)
    parser.add_argument("--parent", type=int)
    arguments = parser.parse_args()
    if arguments.parent is not None:
        end_with(arguments.parent)
    serve(
        arguments.scenario,
        arguments.trace,
        is_pictured=arguments.picture,
        times=arguments.times,
        progress=arguments.progress,
    )
