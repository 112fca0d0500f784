"""The releases, and where their recorded data is. See `CONTRIBUTING.md`."""

import json
from pathlib import Path
from typing import Any

DATA = Path(__file__).with_name("data")

RELEASES = {
    "440eed2": "0.1.0+440eed2",
    "86395d08": "0.1.0+86395d08",
    "d4799dc2": "0.1.0+d4799dc2",
    "a1c7b6cc": "0.1.0+a1c7b6cc",
    "efeec6e3": "0.2.0",
    "7744058d": "0.3.0",
    "c509a979": "0.4.0",
    "38c4e5b8": "0.5.0",
    "db993cd4": "0.6.0",
    "105a37eb": "0.7.0",
    "53238072": "0.8.0",
    "24a4a97c": "0.9.0",
    "a54fc366": "0.10.0",
    "00e2073c": "0.11.0",
    "ed52550f": "0.12.0",
    "44cc46f3": "0.13.0",
}
"""The version of each released commit, oldest first. The first four all call themselves 0.1.0."""

LAST_RELEASE = list(RELEASES)[-1]
"""The only release whose programs may run beside today's."""

FOLDERS = RELEASES | {"816b0e4a": "0.1.0+816b0e4a"}
"""The folder in `DATA` of each recorded commit. One of them lies between two releases."""


def record_file(kind, commit):
    """Return the file with one kind of data of a commit."""
    return DATA / FOLDERS[commit] / f"{kind}.jsonl"


def record_files(kind):
    """Return all files with one kind of data, by commit."""
    files = {commit: record_file(kind, commit) for commit in sorted(FOLDERS)}
    return {commit: file for commit, file in files.items() if file.exists()}


def newest_first(kind):
    """Return the releases that have one kind of data."""
    return [commit for commit in reversed(RELEASES) if record_file(kind, commit).exists()]


def recorded(kind: str) -> dict[str, Any]:
    """Return the cases of one kind in all releases, by names like `CASE at COMMIT`."""
    return {
        f"{name} at {commit}": left
        for commit, file in record_files(kind).items()
        for name, left in map(json.loads, file.read_bytes().splitlines())
    }


STORED = [
    json.loads(line) for line in record_file("stored", "440eed2").read_text("utf-8").splitlines()
]
"""Recorded with 440eed2, from its scenario `one_charge`."""
