"""Whoever waits is told that it still goes on, and hears nothing of what is soon over."""

import io
import threading
from contextlib import redirect_stderr

import pytest

from tangleway.cli.terminal import elapsed_notice as elapsed_notice


def test_long_operation_prints_its_elapsed_time_to_stderr(monkeypatch: pytest.MonkeyPatch) -> None:
    reported, seen = threading.Event(), io.StringIO()

    class Screen(io.StringIO):
        """Notes when something was said."""

        def flush(self) -> None:
            seen.write(self.getvalue())
            reported.set()

    monkeypatch.setattr(elapsed_notice, "SILENT_S", 0.0)
    monkeypatch.setattr(elapsed_notice, "AGAIN_S", 3600.0)
    with redirect_stderr(Screen()), elapsed_notice.elapsed_notice("pruning"):
        assert reported.wait(10)
    assert seen.getvalue() == "pruning, 0 s\n"
    assert not [thread for thread in threading.enumerate() if thread.name == "patience"]


def test_quick_operation_prints_no_notice(capsys: pytest.CaptureFixture[str]) -> None:
    with elapsed_notice.elapsed_notice("pruning"):
        pass
    assert capsys.readouterr() == ("", "")
