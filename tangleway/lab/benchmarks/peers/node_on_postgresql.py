"""Our own node with its ledger on a PostgreSQL server, for comparison with one that uses files."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from ledger_core import EngineName
from tangleway.lab.benchmarks.peers.contract import AbsentError, Paying
from tangleway.lab.benchmarks.peers.postgresql import serving
from tangleway.lab.benchmarks.running import running_node
from tangleway.lab.benchmarks.traffic import Traffic

TRANSFERS = 20_480
"""Number of transfers in each measurement, the same as for the node that uses files."""


class NodeOnPostgresql:
    """Makes payments through a node that stores its ledger on a PostgreSQL server."""

    name = "node_on_postgresql"
    """Name of this peer's benchmark result."""

    def __init__(self, engine: EngineName = "auto") -> None:
        self._engine = engine

    @contextmanager
    def running(self, place: Path) -> Iterator[Paying]:
        """Run the node during a `with` block, see `PeerSystem`."""
        try:
            import psycopg  # noqa: F401 (whether it is there)
        except ImportError as error:
            raise AbsentError("psycopg is not installed (extra `postgres`)") from error
        traffic = Traffic()
        folder = place / "node"
        folder.mkdir()
        with (
            serving(place) as server,
            running_node(folder, traffic, engine=self._engine, store=server.url) as load,
        ):
            load.send_all(traffic.funding())

            def pay(seconds: float) -> float:
                done = 0
                spent_s = 0.0
                while spent_s < seconds:
                    spent_s += load.send_all(traffic.combined_payments(TRANSFERS))
                    done += TRANSFERS
                return done / spent_s

            yield pay
