"""Measures a town's three machines, beside one node on SQLite in the same runs.

`python -m tests.integration.machines_benchmark [RUNS]`; everything runs on this machine.
"""

import asyncio
import os
import statistics
import sys
import tempfile
from pathlib import Path

from tangleway.lab.benchmarks.building_blocks import percentiles_ms
from tangleway.lab.benchmarks.load import LoadGenerator
from tangleway.lab.benchmarks.node import ONE_AT_A_TIME, TRANSFERS
from tangleway.lab.benchmarks.running import running_node
from tangleway.lab.benchmarks.site_process import ENGINE_CHOSEN
from tangleway.lab.benchmarks.traffic import Traffic
from tangleway.node import read_policy, write_genesis
from tests.integration.town_machines import Machines
from tests.support.patience import until
from tests.support.processes.running_command import run_here


def start_town(machines, traffic):
    """Start the machines with the traffic's genesis, and return a generator for their node."""
    made = run_here("ledger", "new", "street", "--folder", machines.town, *machines.options.split())
    assert made.returncode == 0, made.stderr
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


def main(runs):
    alone, together = Traffic(), Traffic()
    with tempfile.TemporaryDirectory() as name, Machines(Path(name, "street")) as machines:
        Path(name).chmod(0o755)  # PostgreSQL may run as another user.
        Path(name, "alone").mkdir()
        with running_node(Path(name, "alone"), alone) as one:
            if os.geteuid() == 0:  # The machines' user needs a cache of its own.
                os.environ["XDG_CACHE_HOME"] = f"{name}/cache"
            with start_town(machines, together) as three:
                loads = {"one node on SQLite": (one, alone), "three machines": (three, together)}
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
    main(int(sys.argv[1]) if len(sys.argv) > 1 else 3)
