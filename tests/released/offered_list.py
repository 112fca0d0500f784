"""The one list of the names and commands that releases have offered.

Each line has the first and the last release that offered something in the same form, and then the
row that `offered.py` has recorded. `python -m tests.released.offered_list COMMIT FILE` adds the
rows that `offered.py` has written for a release.
"""

import json
import sys
from itertools import groupby
from pathlib import Path

from tests.released.releases import DATA, RELEASES

LIST = DATA / "offered.jsonl"


def read_list(file=LIST):
    """Return the rows of each release, by commit."""
    commits = list(RELEASES)
    rows = {commit: [] for commit in commits}
    for first, last, *row in map(json.loads, file.read_bytes().splitlines()):
        for commit in commits[commits.index(first) : commits.index(last) + 1]:
            rows[commit].append(row)
    return rows


def write_list(rows, file=LIST):
    """Write the rows of each release, with one line for a row that successive releases share."""
    offered = {commit: set(map(json.dumps, rows[commit])) for commit in RELEASES}
    lines = []
    for text in sorted(set().union(*offered.values())):
        for is_offered, run in groupby(RELEASES, lambda commit, text=text: text in offered[commit]):
            if is_offered:
                commits = list(run)
                lines.append(json.dumps([commits[0], commits[-1], *json.loads(text)]))
    file.write_text("\n".join(lines) + "\n", "utf-8")


if __name__ == "__main__":
    commit, recording = sys.argv[1:]
    if commit not in RELEASES:
        sys.exit(f"{commit} is no release: add it to RELEASES in tests/released/releases.py")
    recorded = [json.loads(line) for line in Path(recording).read_bytes().splitlines()]
    write_list(read_list() | {commit: recorded})
