"""The evidence that a release's reader has kept of a data channel stays valid."""

import pytest

from tests.released.releases import record_files, recorded
from tests.support.processes.running_command import run_here

KEPT = recorded("channel")
"""Recorded by `channels.py`."""


@pytest.mark.parametrize("release", record_files("channel"))
def test_all_messages_of_a_released_kept_file_are_genuine(release, tmp_path):
    file = tmp_path / "air.jsonl"
    file.write_text(KEPT[f"air.jsonl at {release}"], "utf-8")
    count = len(KEPT[f"printed at {release}"].splitlines())
    count += release == "00e2073c"  # Its `--count` has saved a whole slice, and printed a part.

    done = run_here("data", "verify", file, "--channel", KEPT[f"key at {release}"])

    assert done.returncode == 0, done.stderr
    assert f"{count} genuine messages" in done.stdout
