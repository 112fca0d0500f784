"""Engines are chosen beside what runs: nobody waits for a compiler, and nothing stays behind."""

import sys
import threading
from pathlib import Path
from typing import Any

import pytest
from structlog.testing import capture_logs

from ledger_core import EngineChoice, EngineError, EngineName, engine_in_use
from ledger_core.engines import compiled_code
from tangleway.node.process import choosing_engine, engine_start
from tangleway.node.process.engine_start import EngineStart
from tangleway.node.settings import SignatureSettings
from tests.support.ledger.compiled_kernels import needs_numba

pytestmark = pytest.mark.heavy


@pytest.fixture
def open_cache(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Let everybody write where compiled code would go."""
    (tmp_path / "tangleway").mkdir()
    (tmp_path / "tangleway").chmod(0o777)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))


def test_libsodium_engine_is_selected_immediately() -> None:
    chosen: list[EngineChoice] = []
    with EngineStart("sodium", on_choice=chosen.append) as start:
        start.wait_briefly()
        start.wait()
    assert [choice.name for choice in chosen] == ["sodium"]
    assert engine_in_use().name == "sodium"


@needs_numba
@pytest.mark.usefixtures("open_cache")
def test_auto_falls_back_to_libsodium_if_the_code_cache_is_unsafe() -> None:
    chosen: list[EngineChoice] = []
    with EngineStart("auto", on_choice=chosen.append) as start:
        start.wait()
    [choice] = chosen
    assert choice.name == "sodium"
    assert "for compiled code is not safe" in choice.reason


@needs_numba
@pytest.mark.usefixtures("open_cache")
def test_explicitly_chosen_simd_verifier_fails_if_its_compiled_code_folder_is_unsafe() -> None:
    chosen: list[EngineChoice] = []
    before = engine_in_use()
    with (
        EngineStart("lanes", on_choice=chosen.append) as start,
        pytest.raises(EngineError, match="for compiled code is not safe"),
    ):
        start.wait_briefly()
    assert chosen == []
    assert engine_in_use() == before


@pytest.mark.parametrize(("name", "level"), [("lanes", "warning"), ("auto", "info")])
def test_missing_numba_falls_back_to_libsodium_with_an_install_hint(
    monkeypatch: pytest.MonkeyPatch, name: EngineName, level: str
) -> None:
    monkeypatch.setattr(compiled_code, "_PACKAGES", ("no-such-library",))
    with capture_logs() as logs, choosing_engine(name, SignatureSettings()) as start:
        start.wait_briefly()
    [line] = logs
    assert (line["log_level"], line["event"], line["name"]) == (level, "engine", "sodium")
    assert "[fast]" in line["reason"]


@needs_numba
def test_simd_verifier_gets_its_settings_and_its_alarms_reach_all_listeners(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    given: dict[str, Any] = {}

    def use_engine(name: str, **settings: object) -> EngineChoice:
        given.update(settings, name=name)
        return EngineChoice("lanes", "A test wants it.")

    monkeypatch.setattr(engine_start, "is_compiled", lambda _folder: True)
    monkeypatch.setattr(engine_start, "name_to_numba", lambda _folder: None)
    monkeypatch.setattr(engine_start, "use_judging", lambda _name: None)
    monkeypatch.setattr(engine_start, "use_engine", use_engine)
    said: list[str] = []
    with EngineStart("lanes", recheck_every=7, table_bytes=70_000) as start:
        start.wait()
        start.on_alarm(said.append)
        start.on_alarm(lambda what: said.append(what.upper()))
        given.pop("on_alarm")("They differ.")
    assert given == {"name": "lanes", "recheck_every": 7, "table_bytes": 70_000}
    assert said == ["They differ.", "THEY DIFFER."]


@needs_numba
def test_startup_uses_libsodium_instead_of_waiting_for_the_compiler(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Shutting down also stops the compiler."""
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    with EngineStart("auto") as start:
        start.wait_briefly()
        assert engine_in_use().name == "sodium"
    assert not [thread for thread in threading.enumerate() if thread.name == "engine"]


@needs_numba
def test_compiler_failure_is_raised_with_its_last_error_line(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    complainer = tmp_path / "complain"
    complainer.write_text("#!/bin/sh\necho 'warming up' >&2; echo 'No such luck.' >&2; exit 3\n")
    complainer.chmod(0o700)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    monkeypatch.setattr(sys, "executable", str(complainer))
    with EngineStart("lanes") as start, pytest.raises(EngineError, match=r"^No such luck\.$"):
        start.wait()
