"""Each example can be had without a clone, and its commands fit its files."""

import shlex
from pathlib import Path

import pytest

from tangleway.basics.agent_programs import AGENT_PROGRAMS
from tangleway.cli.command import VERBS, run_command
from tangleway.cli.example import EXAMPLES, examples_folder
from tangleway.cli.processes import settings_class
from tangleway.settings import load


@pytest.mark.parametrize("name", EXAMPLES)
def test_each_example_is_copied_with_valid_settings_and_matching_commands(
    name: str, tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """A second copy into the same folder is refused."""
    monkeypatch.chdir(tmp_path)
    assert run_command(["example", name]) == 0
    said = capsys.readouterr().out
    sites = {}
    for command in EXAMPLES[name].commands:
        assert command in said
        for part in command.split(" && "):
            program, *words = shlex.split(part)
            assert program in {"python", "node", "npm"} or words[0] in VERBS
            if words[0] in AGENT_PROGRAMS:
                monkeypatch.syspath_prepend(tmp_path / name)
                site = load(tmp_path / name / words[1], settings_class(words[0]))
                sites[site.name] = site
            if words[0] == "buy":
                assert words[1] in sites
    assert run_command(["example", name]) == 2
    assert "name another folder with --to" in capsys.readouterr().err


def test_all_examples_are_listed(capsys: pytest.CaptureFixture[str]) -> None:
    """No folder is forgotten, and an unknown name is answered with the known ones."""
    assert run_command(["example"]) == 0
    assert len(capsys.readouterr().out.splitlines()) == len(EXAMPLES)
    folders = {path.name for path in examples_folder().iterdir() if path.is_dir()}
    assert folders == {each.folder or name for name, each in EXAMPLES.items()}
    assert run_command(["example", "ocpp17"]) == 2
    assert "choose one of one_charge, ledger, ocpp16" in capsys.readouterr().err
