"""`--help` fits a terminal of 80 columns at every level, and cuts nothing off."""

import pytest

from tangleway.cli.command import FIRST_VERBS, VERBS, run_command
from tests.documentation.reference.commands import contexts

COLUMNS = 80


@pytest.fixture
def help_of(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch):
    """Return a function that gives a command's help, having checked its width."""
    monkeypatch.setenv("COLUMNS", str(COLUMNS))

    def printed(*verbs: str) -> str:
        assert run_command([*verbs, "--help"]) == 0
        text = capsys.readouterr().out
        assert [line for line in text.splitlines() if len(line) > COLUMNS] == [], verbs
        return unwrapped(text)

    return printed


def unwrapped(text: str) -> str:
    return "".join(text.replace("\b", "").split())


def test_top_level_help_shows_untruncated_command_summaries(help_of) -> None:
    printed = help_of()
    assert [verb for verb in FIRST_VERBS if unwrapped(VERBS[verb][1]) not in printed] == []


@pytest.mark.parametrize(
    "pair",
    [
        ("charger", "site run"),
        ("node", "ledger run"),
        ("toll", "gate"),
        ("backup", "ledger backup"),
        ("ledger card", "kiosk card"),
    ],
    ids=" and ".join,
)
def test_help_texts_of_similar_commands_refer_to_each_other(pair: tuple[str, str], help_of) -> None:
    for one, other in (pair, pair[::-1]):
        assert f"{unwrapped(other)}`" in help_of(*one.split())


@pytest.mark.parametrize("verb", VERBS)
def test_no_description_is_cut_off(verb: str, help_of) -> None:
    """A group shows the whole first paragraph of each command, and a command all its texts."""
    found = list(contexts(verb))
    for context in found:
        command = context.command
        texts = [command.help, *(each.help or "" for each in command.params if not each.hidden)]
        texts += [
            each.command.help.partition("\n\n")[0] for each in found if each.parent is context
        ]
        printed = help_of(*context.command_path.split()[1:])
        assert [text for text in texts if unwrapped(text) not in printed] == []
