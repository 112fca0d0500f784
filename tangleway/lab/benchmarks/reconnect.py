"""The benchmark of a node's restart with many clients: how soon all of them are back.

Each client has an encrypted connection of its own, and is back when the node has answered a
question on it. The clients run in one process on the node's cores, so both sides share these.
Processor times show what each side needs; other programs hardly change them.
"""

import tempfile
import time
from pathlib import Path

from tangleway.basics.connections import allow_many_files
from tangleway.lab.benchmarks.connections import ManyConnections
from tangleway.lab.benchmarks.machine import processor_s
from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.report import Result, summarize
from tangleway.lab.benchmarks.sites import LedgerSite
from tangleway.lab.benchmarks.traffic import Traffic

CLIENTS = 3_000
"""Number of clients: the cars, chargers and gates of a large town."""

CLIENTS_QUICK = 300
"""Number of clients in a quick run."""

FIRST = "the first client, same runs"
"""Name of the reference: the first client to get an answer, which shows when the node was ready."""


def run(options: Options) -> list[Result]:
    """Kill and restart a node that has many clients.

    Returns:
        ``reconnect.seconds``, from the start of the process to the last client's first answer;
        ``reconnect.node_s`` and ``reconnect.clients_s``, the processor times of both sides until
        then.

    Raises:
        UnexpectedVerdictError: Clients were lost.
    """
    count = CLIENTS_QUICK if options.is_quick else CLIENTS
    last_s = []
    first_s = []
    node_s = []
    clients_s = []
    allow_many_files()
    options.progress(0, options.runs, "starting a node")

    with (
        tempfile.TemporaryDirectory(dir=options.folder, prefix="tangleway-bench-") as name,
        LedgerSite(Path(name), Traffic().genesis, engine=options.engine) as site,
        ManyConnections(site.endpoint, node_key=site.node_key, count=count) as clients,
    ):
        site.wait_for_engines()
        clients.first_answers()
        for done in range(options.runs):
            options.progress(done, options.runs, f"restarting a node with {count:,} clients")
            site.node.kill()
            clients.wait_lost()
            begin_s = time.perf_counter()
            worked_s = time.process_time()
            site.node.start()

            times = [at_s - begin_s for at_s in clients.first_answers()]
            clients_s.append(time.process_time() - worked_s)
            node_s.append(processor_s(site.node.pid))
            first_s.append(times[0])
            last_s.append(times[-1])

    options.progress(options.runs, options.runs, "done")
    return [
        summarize("reconnect.seconds", last_s, unit="s", peer_name=FIRST, peer_figures=first_s),
        summarize("reconnect.node_s", node_s, unit="s"),
        summarize("reconnect.clients_s", clients_s, unit="s"),
    ]
