"""Whoever waits is told that it still goes on, and hears nothing of what is soon over."""

import io
import threading
from contextlib import redirect_stderr

import pytest

from tangleway.cli.terminal import elapsed_notice as elapsed_notice


def test_a_sign_of_life(monkeypatch: pytest.MonkeyPatch) -> None:
    """What takes long says so on standard error, until it ends."""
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


def test_what_is_soon_over_needs_no_word(capsys: pytest.CaptureFixture[str]) -> None:
    """Nothing is printed within the first seconds."""
    with elapsed_notice.elapsed_notice("pruning"):
        pass
    assert capsys.readouterr() == ("", "")
