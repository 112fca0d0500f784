"""Endpoints may have names, and name servers may not answer."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.project import ROOT

SLOW_S = 5.0
"""How long a look-up without an answer lasts at least: what waits for one takes longer. [s]"""

ALONE = """
ip link set lo up && echo "nameserver 127.0.0.1" > "$1/resolv.conf" &&
mount --bind "$1/resolv.conf" /etc/resolv.conf &&
exec "$2" -m tests.integration.agents.silent_names "$1"
"""
"""Runs the trial with a network and a name server of its own, given a folder and Python."""


def test_hanging_dns_lookup_does_not_delay_other_connections(tmp_path: Path) -> None:
    """A second node or a seller may be offline together with its DNS name."""
    if os.geteuid() != 0 or not (shutil.which("unshare") and shutil.which("ip")):
        pytest.skip("needs root, unshare and ip")
    words = ["unshare", "--mount", "--net", "sh", "-c", ALONE, "sh", str(tmp_path), sys.executable]
    done = subprocess.run(words, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    assert float(done.stdout.splitlines()[-1]) < SLOW_S
