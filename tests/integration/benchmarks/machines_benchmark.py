"""Measures a town's three machines, beside one node on SQLite in the same runs.

`python -m tests.integration.benchmarks.machines_benchmark [RUNS [COMMAND]]`; everything runs on
this machine. COMMAND is the `tangleway` of another version, whose town is measured, too. For root,
the variable TOWN_CACHE may name a folder of `nobody` that keeps the compiled engine.
"""

import asyncio
import os
import statistics
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

from tangleway.lab.benchmarks.building_blocks import percentiles_ms
from tangleway.lab.benchmarks.load import LoadGenerator
from tangleway.lab.benchmarks.node import ONE_AT_A_TIME, TRANSFERS
from tangleway.lab.benchmarks.running import running_node
from tangleway.lab.benchmarks.site_process import ENGINE_CHOSEN
from tangleway.lab.benchmarks.traffic import Traffic
from tangleway.node import read_policy, write_genesis
from tests.integration.support.town_machines import Machines
from tests.support.patience import until
from tests.support.processes.forked_process import COMMAND


def start_town(machines, traffic):
    """Start the machines with the traffic's genesis, and return a generator for their node."""
    new = [machines.command, "ledger", "new", "street", "--folder", machines.town]
    subprocess.run([*new, *machines.options.split()], check=True, stdout=subprocess.DEVNULL)
    for number in machines.numbers:
        (machines.folder(number) / "genesis").unlink()
        write_genesis(machines.folder(number) / "genesis", traffic.genesis)
    machines.start(*machines.numbers)

    logs = [machines.folder(number) / "logs/node.log" for number in machines.numbers]
    asyncio.run(until(lambda: "is open" in machines.said()))
    [serving] = machines.brokers()
    asyncio.run(until(lambda: ENGINE_CHOSEN in logs[serving - 1].read_bytes()))
    asyncio.run(until(machines.has_replicas))
    key = read_policy(machines.town / "policy.toml").log.public_key
    return LoadGenerator(f"tcp://127.0.0.1:{machines.ports[serving]}", node_key=key)


def measure(load, traffic):
    """Return the transfers a second in messages of 64, and the median time of a single one. [ms]"""
    rate = TRANSFERS / load.send_all(traffic.combined_payments(TRANSFERS))
    return rate, percentiles_ms(load.one_at_a_time(traffic.single_payments(ONE_AT_A_TIME)))[0]


def main(runs, other_command=None):
    commands = {"three machines": COMMAND} | (
        {other_command: other_command} if other_command else {}
    )
    with tempfile.TemporaryDirectory() as name, ExitStack() as stack:
        Path(name).chmod(0o777)  # PostgreSQL may run as another user.
        Path(name, "alone").mkdir()
        alone = Traffic()
        one = stack.enter_context(running_node(Path(name, "alone"), alone))
        loads = {"one node on SQLite": (one, alone)}
        if os.geteuid() == 0:  # The machines' user needs a cache of its own.
            os.environ["XDG_CACHE_HOME"] = os.environ.get("TOWN_CACHE", f"{name}/cache")
        for number, (title, command) in enumerate(commands.items()):
            machines = stack.enter_context(Machines(Path(name, f"town-{number}"), command=command))
            traffic = Traffic()
            loads[title] = stack.enter_context(start_town(machines, traffic)), traffic

        for load, traffic in loads.values():
            load.send_all(traffic.funding(), in_flight=1)
        rounds = [[measure(*each) for each in loads.values()] for _ in range(runs)]

    for name, figures in zip(loads, zip(*rounds, strict=True), strict=True):
        rates, times_ms = zip(*figures, strict=True)
        each_run = ", ".join(f"{rate:,.0f}/s {time_ms:.2f} ms" for rate, time_ms in figures)
        sys.stdout.write(
            f"{name}: {statistics.median(rates):,.0f} transfers/s, median latency"
            f" {statistics.median(times_ms):.2f} ms (runs: {each_run})\n"
        )
    sys.stdout.write(f"load: {os.getloadavg()[0]:.1f}\n")


if __name__ == "__main__":
    main(int(sys.argv[1]) if len(sys.argv) > 1 else 3, *sys.argv[2:])
