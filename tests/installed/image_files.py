"""Copies exactly the files that `.dockerignore` admits, so that a wheel can be built from them.

`python tests/installed/image_files.py FOLDER` needs only the standard library.
"""

import shutil
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def copy_admitted(folder):
    lines = (ROOT / ".dockerignore").read_text("utf-8").splitlines()
    everything, *rules = (line for line in lines if line and not line.startswith("#"))
    admitted = [rule[1:] for rule in rules if rule.startswith("!")]
    ignored = [rule.removeprefix("**/") for rule in rules if rule.startswith("**/")]
    assert (everything, len(rules)) == ("*", len(admitted) + len(ignored)), "an unknown rule"

    folder.mkdir(parents=True)
    for name in admitted:
        if (ROOT / name).is_dir():
            shutil.copytree(ROOT / name, folder / name, ignore=shutil.ignore_patterns(*ignored))
        else:
            shutil.copy(ROOT / name, folder)


if __name__ == "__main__":
    copy_admitted(Path(sys.argv[1]))
