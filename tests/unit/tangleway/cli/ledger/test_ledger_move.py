"""`ledger move` names open sales. It asks a person about them, but does not stop a script."""

import io

import pytest

from ledger_core import RefusedError
from tangleway.cli.ledger import move
from tangleway.operations.sites.open_sales import OpenSales


@pytest.fixture
def confirm(monkeypatch, tmp_path):
    monkeypatch.setattr(move, "open_sales_in", lambda _: OpenSales(outlets=("1",), parked=1))

    def run(typed, *, is_terminal, yes=False):
        stdin = io.StringIO(typed)
        stdin.isatty = lambda: is_terminal
        monkeypatch.setattr("sys.stdin", stdin)
        move._confirm_end_of_sales(tmp_path, yes=yes)
        return stdin.read()

    return run


@pytest.mark.parametrize("typed", ["n\n", "\n", ""])
def test_nothing_moves_unless_the_person_at_the_terminal_agrees(confirm, typed):
    with pytest.raises(RefusedError, match="nothing was moved"):
        confirm(typed, is_terminal=True)


@pytest.mark.parametrize(
    ("typed", "is_terminal", "yes", "unread"),
    [("y\n", True, False, ""), ("", True, True, ""), ("next line\n", False, False, "next line\n")],
    ids=["agreed", "--yes", "script"],
)
def test_move_goes_on_after_naming_the_sales(confirm, capsys, typed, is_terminal, yes, unread):
    assert confirm(typed, is_terminal=is_terminal, yes=yes) == unread
    assert "a charge at outlet 1 and 1 parked car" in capsys.readouterr().out
