"""Bash learns the verbs and the scenarios, by the script that the command prints."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tangleway.cli.command import run_command
from tangleway.cli.completion import Shell, scenario_names

TABS = """
eval "$(tangleway completion bash)"
ask() { COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _tangleway_completion tangleway; }
ask tangleway wal; echo "${COMPREPLY[*]}"
ask tangleway run one; echo "${COMPREPLY[*]}"
"""
"""What bash does at Tab, after `wal` and after `one`."""


@pytest.mark.heavy
def test_bash_completes_subcommands_and_scenario_names() -> None:
    """The real shell asks the real command."""
    commands = Path(sys.executable).parent
    path = f"{commands}{os.pathsep}{os.environ['PATH']}"
    done = subprocess.run(
        ["bash", "-c", TABS], capture_output=True, text=True, env={**os.environ, "PATH": path}
    )
    assert (done.stdout, done.stderr) == ("wallet\none_charge\n", "")


@pytest.mark.parametrize("shell", Shell)
def test_each_supported_shell_gets_a_script_and_others_are_refused(
    shell: Shell, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run_command(["completion", shell]) == 0
    assert "_TANGLEWAY_COMPLETE=complete_" in capsys.readouterr().out
    assert run_command(["completion", "tcsh"]) == 2
    [line] = capsys.readouterr().err.splitlines()
    assert "'tcsh' is not one of 'bash', 'zsh', 'fish'; see tangleway completion --help" in line


def test_completing_scenario_names_does_not_import_the_scenario_schema() -> None:
    """A shell asks at each Tab."""
    code = (
        "import sys; from tangleway.cli import run, simulate, list_scenarios;"
        "from tangleway.cli.completion import scenario_names as names;"
        "print(names('comm'), 'scenarios.schema' in sys.modules)"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout == "['commute'] False\n"
    assert scenario_names("no-such") == []
