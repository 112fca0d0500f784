"""Only one machine recognises the lock's holder as its own node, and so starts a broker."""

import socket

import pytest

from tangleway.node import boot
from tangleway.node.store import serving_name

LONG = "ledger-of-the-town-in-the-north-of-the-county"


@pytest.mark.parametrize(
    "machines",
    [
        pytest.param([("debian", "one"), ("debian", "two")], id="one disk image"),
        pytest.param([(f"{LONG}-1", "one"), (f"{LONG}-2", "one")], id="containers with long names"),
    ],
)
def test_nodes_with_the_same_pid_on_different_machines_get_different_names(
    machines, tmp_path, monkeypatch
):
    monkeypatch.setattr(boot, "BOOT", tmp_path / "boot_id")
    names = set()
    for host, boot_id in machines:
        monkeypatch.setattr(socket, "gethostname", lambda host=host: host)
        boot.BOOT.write_text(boot_id)
        names |= {serving_name(612), serving_name(612)}

    assert len(names) == len(machines)
