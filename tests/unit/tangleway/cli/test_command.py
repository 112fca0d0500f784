"""The command's manners: help with examples, quick and light, errors in a sentence, exit codes."""

import os
import subprocess
import sys
from collections.abc import Iterator
from importlib.metadata import version
from pathlib import Path
from typing import Any, NoReturn

import msgspec
import pytest
from typer.main import get_command

from ledger_core import CheckFailedError, UnavailableError
from tangleway.cli import command
from tangleway.cli.arguments.lazy_verbs import LazyVerb
from tangleway.cli.command import run_command
from tests.support.project import ROOT

VERBS = [
    words.split()
    for words in (
        *("demo", "run", "simulate", "stories", "dashboard", "watch", "status"),
        *("node", "validator", "vehicle", "charger", "parking", "toll", "fake"),
        *("ledger", "ledger verify", "ledger info", "ledger export", "ledger import"),
        *("ledger prune", "receipt", "receipt get", "receipt verify", "sessions"),
        *("sessions export", "wallet", "bench", "bench validator", "bench node", "bench crash"),
        *(
            "gate",
            "gate open",
            "gate left",
            "gate close",
            "gate resume",
            "gate refund",
            "gate dismiss",
            "gate settle",
            "gate waive",
            "gate show",
        ),
        *("doctor", "doctor charger", "config", "config show", "config path"),
    )
]
"""All verbs but those of `wallet`, which have a test of their own, and `completion`."""

HEAVY = (
    *("numpy", "zmq", "textual", "rich", "sqlmodel", "scenarios", "aiomqtt", "nacl", "msgspec"),
    *("asyncio", "importlib.metadata", "pydantic"),
)
"""What the list of verbs does not need."""


@pytest.mark.parametrize("verb", VERBS, ids=" ".join)
def test_help_of_every_subcommand_has_an_example(
    verb: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    assert run_command([*verb, "--help"]) == 0
    assert f"Example: tangleway {' '.join(verb)}" in capsys.readouterr().out


def test_help_lists_subcommands_and_exit_codes_within_30_lines(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """The command alone shows its help."""
    monkeypatch.setenv("COLUMNS", "80")
    assert run_command([]) == 0
    shown = capsys.readouterr().out
    assert set(command.VERBS) - set(shown.replace(",", " ").split()) == {"stories"}
    assert len(shown.splitlines()) <= 30
    assert "Exit codes: 0 done" in shown
    assert shown.index("Start here:") < shown.index("\n  demo ") < shown.index("All commands")


def test_version_option_prints_the_distributions_version(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert run_command(["--version"]) == 0
    assert capsys.readouterr().out == f"tangleway {version('tangleway')}\n"


def test_top_level_help_imports_no_heavy_modules() -> None:
    """That keeps it fast."""
    code = (
        "import sys; from tangleway.cli.command import run_command\n"
        "run_command(['--help'])\n"
        f"print([name for name in {HEAVY!r} if name in sys.modules], file=sys.stderr)"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stderr.strip() == "[]"


def listed(group: Any) -> Iterator[LazyVerb]:
    """Yield the verbs of a group and of those below that are listed before they are loaded."""
    for verb in group.commands.values():
        if isinstance(verb, LazyVerb):
            yield verb
        if hasattr(verb, "commands"):
            yield from listed(verb)


@pytest.mark.heavy
def test_each_subcommands_summary_is_the_first_line_of_its_help() -> None:
    found = list(listed(get_command(command.app)))
    assert len(found) > len(command.VERBS)
    assert [verb.name for verb in found if verb.help.split("\n")[0] != verb.summary] == []


def raising(monkeypatch: pytest.MonkeyPatch, error: BaseException) -> None:
    """Let the verb `stories` fail with an error."""

    def fail(**_: object) -> NoReturn:
        raise error

    monkeypatch.setattr("scenarios.scenario_files", fail)


@pytest.mark.parametrize(
    ("error", "code"),
    [(UnavailableError("the node is away"), 3), (CheckFailedError("the node is away"), 6)],
)
def test_expected_errors_print_one_line_and_set_their_exit_code(
    error: Exception,
    code: int,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    raising(monkeypatch, error)
    assert run_command(["stories"]) == code
    assert capsys.readouterr() == ("", "tangleway: the node is away\n")


def test_unexpected_exceptions_propagate(monkeypatch: pytest.MonkeyPatch) -> None:
    raising(monkeypatch, ZeroDivisionError())
    with pytest.raises(ZeroDivisionError):
        run_command(["stories"])


def test_ctrl_c_exits_with_code_130(monkeypatch: pytest.MonkeyPatch) -> None:
    raising(monkeypatch, KeyboardInterrupt())
    assert run_command(["stories"]) == 130


def test_main_exits_with_the_commands_exit_code(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "argv", ["tangleway", "--version"])
    with pytest.raises(SystemExit) as ended:
        command.main()
    assert ended.value.code == 0


def test_agent_subcommands_pass_on_config_files_and_return_the_exit_code(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    received: list[list[str]] = []

    class Process:
        """Stands in for a process's module."""

        @staticmethod
        def main(words: list[str]) -> int:
            """Note the words."""
            received.append(words)
            return 4

    monkeypatch.setattr("tangleway.cli.processes.import_module", lambda _: Process)
    monkeypatch.setattr("tangleway.cli.processes.settings_class", lambda _: msgspec.Struct)
    monkeypatch.chdir(tmp_path)
    for name in ("a.toml", "b.toml", "n.toml"):
        Path(name).touch()
    assert run_command(["charger", "--config", "a.toml", "--config", "b.toml"]) == 4
    assert run_command(["node", "--config", "n.toml"]) == 4
    assert received == [["--config", "a.toml", "--config", "b.toml"], ["--config", "n.toml"]]


@pytest.mark.parametrize(
    ("verb", "more"),
    [(verb, []) for verb in ("charger", "vehicle", "parking", "toll", "node")]
    + [(verb, ["--with-ledger"]) for verb in ("charger", "parking", "toll")],
)
def test_settings_error_is_printed_as_exactly_one_line(
    verb: str, more: list[str], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = tmp_path / "site.toml"
    file.write_text("nmae = 1", "utf-8")
    assert run_command([verb, "--config", str(file), *more]) == 2
    reported = capsys.readouterr().err
    assert reported.startswith(f"tangleway: {file}: nmae is unknown here; allowed: ")
    assert reported.count("\n") == 1


def test_scenarios_are_listed_as_text_or_json_and_one_is_shown_by_name(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert run_command(["stories"]) == 0
    assert "\nrush_hour " in capsys.readouterr().out
    assert run_command(["stories", "--json"]) == 0
    assert '"schema": "tangleway.stories/1"' in capsys.readouterr().out
    assert run_command(["stories", "commute"]) == 0
    assert 'title = "The commute"' in capsys.readouterr().out


def test_the_package_runs_as_a_module() -> None:
    """`python -m tangleway` is the command, where its script is not on the path."""
    words = [sys.executable, "-m", "tangleway", "--version"]
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (0, f"tangleway {version('tangleway')}\n")


@pytest.mark.heavy
def test_ascii_locale_replaces_unsupported_letters_with_similar_ones(tmp_path: Path) -> None:
    text = (ROOT / "examples" / "ocpp16" / "charger.toml").read_text("utf-8")
    site = tmp_path / "site.toml"
    site.write_text(text.replace('name = "1"', 'name = "Süd links"'), "utf-8")
    words = [sys.executable, "-m", "tangleway", "config", "show", "charger", "--config", str(site)]
    old = {"PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0", "LC_ALL": "C"}
    done = subprocess.run(
        words, capture_output=True, text=True, check=False, env=os.environ | old, cwd=ROOT
    )
    assert done.returncode == 0, done.stderr
    assert 'outlets[0].name = "Sud links"' in done.stdout
