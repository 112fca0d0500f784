"""Recommended commands start with words that the user's shell understands."""

import sys
from pathlib import Path

import pytest

from tangleway.basics import command_name


@pytest.fixture
def program(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Let this process be a `tangleway` in a virtual environment that is not on the PATH."""
    program = tmp_path / "my clone" / ".venv" / "bin" / "tangleway"
    program.parent.mkdir(parents=True)
    program.touch(mode=0o755)
    monkeypatch.setattr(sys, "argv", [str(program), "demo"])
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.delenv("UV", raising=False)
    monkeypatch.chdir(tmp_path / "my clone")
    return program


def name() -> str:
    return command_name.command_name.__wrapped__()


def test_suggested_commands_use_the_bare_program_name_if_it_is_on_the_path(program, monkeypatch):
    monkeypatch.setenv("PATH", str(program.parent))
    assert name() == "tangleway"


def test_suggested_commands_use_the_programs_file_path_if_it_is_not_on_the_path(
    program, monkeypatch
):
    assert name() == ".venv/bin/tangleway"
    monkeypatch.chdir(Path(__file__).parent)
    assert name() == f"'{program}'"


def test_advice_ignores_the_temporary_path_that_uv_sets(program, monkeypatch):
    monkeypatch.setenv("PATH", f"{program.parent}:/nowhere")
    monkeypatch.setenv("UV", "/usr/bin/uv")
    assert name() == ".venv/bin/tangleway"

    monkeypatch.setattr(command_name, "_source_repository", lambda: "git+file:///tangleway")
    assert name() == "uvx --from git+file:///tangleway tangleway"


@pytest.mark.parametrize(
    ("origin", "ending"),
    [
        ({}, "install '.[kiosk]' in a clone of Tangleway"),
        ({"url": "file:///deleted/clone"}, "install '.[kiosk]' in a clone of Tangleway"),
        ({"url": "file:///usr", "dir_info": {"editable": True}}, "install -e '/usr[kiosk]'"),
        (
            {"url": "file:///repo", "vcs_info": {"vcs": "git", "requested_revision": "v1"}},
            "install 'tangleway[kiosk] @ git+file:///repo@v1'",
        ),
    ],
)
def test_suggested_pip_command_for_an_extra_uses_the_source_of_this_installation(
    program, monkeypatch, origin, ending
):
    monkeypatch.setattr(command_name, "_origin", lambda: origin)
    monkeypatch.setattr(command_name, "find_spec", lambda name: name == "pip")
    assert command_name.install_advice("kiosk").endswith(f" -m pip {ending}")
