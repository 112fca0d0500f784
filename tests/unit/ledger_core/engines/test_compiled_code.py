"""Compiled code is kept where nobody else can write, and never used for other sources."""

import os
import re
import signal
import stat
import subprocess
import sys
from importlib import resources
from pathlib import Path

import pytest

from ledger_core import EngineError
from ledger_core.engines import compiled_code
from ledger_core.engines.compiled_code import (
    CONSTANTS,
    FORGOTTEN_AFTER_S,
    WATCH,
    find_folder,
    is_compiled,
)
from tests.support.ledger.compiled_kernels import needs_numba

pytestmark = [pytest.mark.heavy, needs_numba]


def test_cache_folder_is_accessible_only_to_its_user(tmp_path: Path) -> None:
    folder = find_folder(tmp_path)
    assert folder.is_relative_to(tmp_path)
    assert stat.S_IMODE(folder.stat().st_mode) == 0o700
    assert find_folder(tmp_path) == folder
    assert not is_compiled(folder)


def test_cache_folder_follows_an_absolute_xdg_cache_home(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A relative one is ignored, as its standard requires."""
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "here"))
    assert find_folder().is_relative_to(tmp_path / "here")
    monkeypatch.setenv("XDG_CACHE_HOME", "here")
    monkeypatch.setenv("HOME", str(tmp_path))
    assert find_folder().is_relative_to(tmp_path / ".cache")


@pytest.mark.parametrize("mode", [0o770, 0o707, 0o777])
def test_cache_folder_writable_by_others_is_refused(tmp_path: Path, mode: int) -> None:
    """Anyone who can write a pickle there can run code here."""
    find_folder(tmp_path).chmod(mode)
    with pytest.raises(EngineError, match=r"other users can write to .*XDG_CACHE_HOME"):
        find_folder(tmp_path)


def test_cache_folder_under_a_world_writable_parent_is_refused(tmp_path: Path) -> None:
    """The private folder could be replaced there."""
    find_folder(tmp_path)
    (tmp_path / "tangleway").chmod(0o777)
    with pytest.raises(EngineError, match="for compiled code is not safe"):
        find_folder(tmp_path)
    (tmp_path / "tangleway").chmod(0o1777)
    assert find_folder(tmp_path).is_dir()


def test_symlinked_cache_folder_is_checked_at_its_target(tmp_path: Path) -> None:
    (tmp_path / "open").mkdir()
    (tmp_path / "open").chmod(0o777)
    (tmp_path / "link").symlink_to(tmp_path / "open")
    with pytest.raises(EngineError, match="for compiled code is not safe"):
        find_folder(tmp_path / "link")


def test_cache_folder_that_cannot_be_created_raises_an_error(tmp_path: Path) -> None:
    (tmp_path / "tangleway").write_text("a file")
    with pytest.raises(EngineError, match="cannot be created for compiled code"):
        find_folder(tmp_path)


def test_other_compiler_options_or_cpu_use_another_cache_folder(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Numba does not see changes in files that a function calls, so the folder's name does."""
    first = find_folder(tmp_path)
    monkeypatch.setenv("NUMBA_BOUNDSCHECK", "1")
    checked = find_folder(tmp_path)
    monkeypatch.setattr(compiled_code, "_describe_processor", lambda: b"another")
    assert len({first, checked, find_folder(tmp_path)}) == 3


def test_changed_source_file_changes_the_cache_digest(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "curve.py").write_text("a = 1")
    monkeypatch.setattr(resources, "files", lambda _package: tmp_path)
    before = compiled_code._dependency_digest()
    assert compiled_code._dependency_digest() == before
    (tmp_path / "curve.py").write_text("a = 2")
    assert compiled_code._dependency_digest() != before


def test_same_sources_at_another_path_change_the_cache_digest(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Sources at another path are compiled again."""
    versions = set()
    for name in ("one", "other"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "curve.py").write_text("a = 1")
        monkeypatch.setattr(resources, "files", lambda _package, name=name: tmp_path / name)
        versions.add(compiled_code._dependency_digest())
    assert len(versions) == 2


def test_cache_digest_covers_every_module_that_kernels_import_constants_from() -> None:
    taken = set()
    for package in ("ledger_core.engines.lanes", "ledger_core.engines.kernels"):
        for source in resources.files(package).iterdir():
            if source.name.endswith(".py") and "@kernel" in source.read_text():
                taken |= set(
                    re.findall(r"^from ledger_core\.([\w.]+)", source.read_text(), re.MULTILINE)
                )
    assert "limits" in taken
    others = {name for name in taken if not name.startswith(("engines.lanes", "engines.kernels"))}
    assert {name.replace(".", "/") for name in others} <= set(CONSTANTS)
    found = {str(source) for source in compiled_code._sources()}
    for name in CONSTANTS:
        assert any(f"ledger_core/{name}{end}" in path for path in found for end in (".py", "/")), (
            name
        )


def test_long_unused_cache_folders_are_removed(tmp_path: Path) -> None:
    """Folders of other versions do not pile up."""
    folder = find_folder(tmp_path)
    old, young = folder.with_name("old"), folder.with_name("young")
    for other in (old, young):
        other.mkdir()
    then = folder.stat().st_mtime - FORGOTTEN_AFTER_S - 60
    os.utime(old, (then, then))
    find_folder(tmp_path)
    assert sorted(folder.parent.iterdir()) == sorted([folder, young])


def test_compiler_process_exits_when_its_parents_pipe_closes(tmp_path: Path) -> None:
    """A node that is killed can not stop its compiler, but closes its end of a pipe."""
    command = [sys.executable, "-m", "ledger_core.engines.compiled_code", WATCH]
    environment = {**os.environ, "XDG_CACHE_HOME": str(tmp_path)}
    with subprocess.Popen(command, env=environment, stdin=subprocess.PIPE) as compiler:
        assert compiler.stdin is not None
        compiler.stdin.close()
        assert compiler.wait() == 128 + signal.SIGTERM
    assert not list(tmp_path.rglob("compiled"))


def test_each_arm_processor_has_its_own_cache_folder(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(compiled_code, "_PROCESSOR_FILE", tmp_path / "cpuinfo")
    folders = []
    for part, speed in (("0xd08", 108), ("0xd0b", 108), ("0xd0b", 54)):  # a Pi 4, and twice a Pi 5
        (tmp_path / "cpuinfo").write_text(f"BogoMIPS\t: {speed}\nCPU part\t: {part}\n")
        folders.append(find_folder(tmp_path))
    assert folders[0] != folders[1] == folders[2]
