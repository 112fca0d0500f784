"""A slip in a node's settings begins no second ledger."""

from pathlib import Path

import pytest
import structlog

from tangleway.node.server import run_node
from tests.support.processes.servers import live_node

pytestmark = pytest.mark.heavy


def test_misspelt_data_folder_stops_the_node_instead_of_starting_a_second_ledger(
    tmp_path: Path,
) -> None:
    """The error names the folder that has the node's ledger."""
    with live_node(tmp_path):
        pass
    [config] = tmp_path.glob("*.toml")
    config.write_text(config.read_text("utf-8").replace('data = "', 'data = "mis'), "utf-8")
    before = sorted(tmp_path.iterdir())
    with structlog.testing.capture_logs() as log_lines:
        assert run_node(config) == 2
    assert (
        f"has no ledger, but {tmp_path / 'data'} has this node's: set data ="
        f' "{tmp_path / "data"}", or delete' in log_lines[-1]["message"]
    )
    assert sorted(tmp_path.iterdir()) == before
