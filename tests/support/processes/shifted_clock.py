"""Lets real processes run on another day."""

import os
import time

from tests.support.processes.forked_process import MAY_CUSTOMIZE_LATE

CLOCK_AHEAD = """
import time
real_ns = time.time_ns
time.time_ns = lambda: real_ns() + {}
time.time = lambda: time.time_ns() / 1e9
"""


def clock_setter(tmp_path, monkeypatch):
    """Return a function that sets the clock of this process, and of those that it starts."""
    real_ns, folder = time.time_ns, tmp_path / "clock"
    folder.mkdir()
    monkeypatch.setenv("PYTHONPATH", str(folder), prepend=os.pathsep)
    monkeypatch.setenv(MAY_CUSTOMIZE_LATE, "1")
    monkeypatch.setattr(time, "time", lambda: time.time_ns() / 1e9)

    def set_to(moment):
        ahead_ns = int(moment.timestamp()) * 10**9 - real_ns()
        (folder / "sitecustomize.py").write_text(CLOCK_AHEAD.format(ahead_ns))
        monkeypatch.setattr(time, "time_ns", lambda: real_ns() + ahead_ns)

    return set_to
