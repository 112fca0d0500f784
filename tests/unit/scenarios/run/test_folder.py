"""A run's folder is fresh, its owner's alone, and named after the scenario and the time."""

from datetime import UTC, datetime
from pathlib import Path

import pytest

from scenarios.errors import DataFolderError
from scenarios.run.folder import check_run_folder, fresh_run_folder, make_run_folder
from tangleway.dashboard import state_folder

NOW = datetime(2026, 5, 1, 10, 20, 30, tzinfo=UTC)


def test_state_folder_follows_the_xdg_standard(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    """A relative XDG_STATE_HOME is ignored."""
    monkeypatch.setenv("HOME", str(tmp_path))
    assert state_folder({}) == tmp_path / ".local" / "state" / "tangleway"
    assert state_folder({"XDG_STATE_HOME": "here"}) == state_folder({})
    assert state_folder({"XDG_STATE_HOME": "/var/x"}) == Path("/var/x/tangleway")


def test_two_runs_in_the_same_second_get_different_folder_names(tmp_path: Path) -> None:
    environment = {"XDG_STATE_HOME": str(tmp_path)}
    first = fresh_run_folder("commute", NOW, environment)
    assert first == tmp_path / "tangleway" / "runs" / "20260501-102030-commute"
    make_run_folder(first)
    second = fresh_run_folder("commute", NOW, environment)
    assert second.name == "20260501-102030-commute-2"


def test_run_folder_is_accessible_only_to_its_owner(tmp_path: Path) -> None:
    """It will contain keys."""
    folder = make_run_folder(tmp_path / "deep" / "run")
    assert folder.stat().st_mode & 0o777 == 0o700
    assert (folder / "logs").is_dir()


def test_non_empty_run_folder_is_refused_and_left_untouched(tmp_path: Path) -> None:
    (tmp_path / "old").write_text("precious")
    with pytest.raises(DataFolderError, match="is not empty"):
        make_run_folder(tmp_path)
    assert [path.name for path in tmp_path.iterdir()] == ["old"]


def test_file_in_place_of_the_run_folder_is_refused(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    with pytest.raises(DataFolderError, match="is a file, not a folder"):
        check_run_folder(tmp_path / "file")


def test_checking_the_run_folder_creates_nothing(tmp_path: Path) -> None:
    check_run_folder(tmp_path / "run")
    assert list(tmp_path.iterdir()) == []


def test_file_system_errors_become_a_readable_data_folder_error(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:

    def refuse(*_: object, **__: object) -> None:
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(Path, "mkdir", refuse)
    with pytest.raises(DataFolderError, match="cannot be created: No space left on device"):
        make_run_folder(tmp_path / "run")
    monkeypatch.setattr("os.access", lambda *_: False)
    with pytest.raises(DataFolderError, match="cannot be written"):
        check_run_folder(tmp_path / "run")
