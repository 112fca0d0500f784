"""Measures what a backup and a restore of a stopped site cost, beside another version.

`python -m tests.integration.benchmarks.backup_benchmark [--site FOLDER] [--beside COMMAND]`.
Without a folder, it builds a year of 100 sales a day. It needs strace, and writes to TMPDIR.
"""

import argparse
import os
import resource
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from statistics import median

from tests.integration.accounting.year_of_sales import build
from tests.support.processes.forked_process import COMMAND

SYNCS = ("fsync", "fdatasync", "syncfs", "sync")


def processor_s(words):
    """Run a command, and return its processor time, including its start."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run(words, check=True, capture_output=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def syncs(words):
    """Run a command, and return how often it waits for the disk."""
    with tempfile.NamedTemporaryFile("r") as table:
        calls = f"trace={','.join(SYNCS)}"
        processor_s(["strace", "-f", "--seccomp-bpf", "-c", "-e", calls, "-o", table.name, *words])
        rows = filter(None, map(str.split, table))
        return sum(int(row[3]) for row in rows if row[-1] in SYNCS)


def measure(command, site, cost):
    """Return a cost of each job, by its name."""
    with tempfile.TemporaryDirectory() as name:
        backup = [command, "backup", site, "-o", f"{name}/backup"]
        found = {"first backup": cost(backup), "nothing new": cost(backup)}
        for file in site.rglob("*.db"):
            written = file.stat()
            os.utime(file, ns=(written.st_atime_ns, written.st_mtime_ns + 1))
        found["changed journals"] = cost(backup)
        found["restore"] = cost([command, "restore", f"{name}/backup", "--to", f"{name}/site"])
    return found


def report(site, commands, *, runs, counts_syncs):
    times = {command: [] for command in commands}
    for _ in range(runs):
        for command in commands:
            times[command].append(measure(command, site, processor_s))
    for command, results in times.items():
        counts = measure(command, site, syncs) if counts_syncs and command == commands[0] else {}
        for job in results[0]:
            all_s = " ".join(f"{each[job]:.2f}" for each in results)
            ratio = median(
                own[job] / other[job]
                for own, other in zip(results, times[commands[-1]], strict=True)
            )
            count = f", {counts[job]:,} syncs" if counts else ""
            sys.stdout.write(f"{command}, {job}: {all_s} s, {ratio:.2f} times{count}\n")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--site", type=Path, help="the folder of a stopped site")
    parser.add_argument("--beside", help="the command `tangleway` of another version")
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--no-syncs", action="store_true", help="measure only the time")
    options = parser.parse_args()
    if not (options.no_syncs or shutil.which("strace")):
        parser.error("strace counts the syncs: install it, or add --no-syncs")

    with tempfile.TemporaryDirectory() as year:
        if options.site is None:
            build(Path(year))
        commands = [str(COMMAND), *filter(None, [options.beside])]
        site = options.site or Path(year)
        report(site, commands, runs=options.runs, counts_syncs=not options.no_syncs)


if __name__ == "__main__":
    main()
