"""Plays generated restores of charging sites and car parks, and prints what fails."""

import argparse
import io
import sys
import time
import traceback
from contextlib import ExitStack, nullcontext, redirect_stdout
from unittest.mock import patch

import structlog

from tests.ordinary.restores.judge import findings
from tests.ordinary.restores.plan import generated_story
from tests.ordinary.restores.stage import play
from tests.ordinary.sites.cable import story_s

COMMAND = "python -m tests.ordinary.restores"


def say(*words):
    print(*words, file=sys.__stdout__, flush=True)


def note(*words):
    say(f"{story_s():5.0f} s", *words)


def log(_logger, level, event):
    if level != "debug" and event["event"] not in {"state", "receipt"}:
        note("  log:", *(f"{each}"[:200] for each in event.values()))
    raise structlog.DropEvent


def findings_of(story, *, is_verbose):
    with ExitStack() as stack:
        stack.enter_context(redirect_stdout(io.StringIO()))
        if is_verbose:
            say(story)
            structlog.configure(processors=[log])
            stack.enter_context(patch("tests.harm_search.shortcuts.unlogged", nullcontext))
        try:
            return findings(story, play(story, note) if is_verbose else play(story))
        except KeyboardInterrupt:
            raise
        except BaseException:  # noqa: BLE001 (`pytest.fail` raises no `Exception`)
            return [traceback.format_exc()[-3_000 if is_verbose else -400 :]]


def main():
    parser = argparse.ArgumentParser(prog=COMMAND, description=__doc__)
    parser.add_argument("first_seed", type=int)
    parser.add_argument("count", type=int)
    parser.add_argument("more_seeds", type=int, nargs="*", help="single seeds to play as well")
    parser.add_argument("--verbose", action="store_true", help="show events, pages and the log")
    options = parser.parse_args()

    seeds = [*range(options.first_seed, options.first_seed + options.count), *options.more_seeds]
    wrong = 0
    for seed in seeds:
        story, began_s = generated_story(seed), time.process_time()
        found = findings_of(story, is_verbose=options.verbose)
        wrong += bool(found)
        took_s = time.process_time() - began_s
        say(f"restore {seed} is {'wrong' if found else 'right'}: {story.device}, {took_s:.1f} s")
        for each in found:
            say("   ", each)
    say(f"of {len(seeds)} restores, {wrong} are wrong; to see one: {COMMAND} SEED 1 --verbose")
    return int(wrong > 0)


if __name__ == "__main__":
    sys.exit(main())
