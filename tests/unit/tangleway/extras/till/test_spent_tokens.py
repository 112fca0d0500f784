"""A till knows what was handed in for as long as that is good, and forgets it then."""

from collections.abc import Mapping

import pytest

from ledger_core import RECORD_SIZE
from tangleway.extras.till.errors import SpentTokenError
from tangleway.extras.till.key_epochs import GOOD_FOR
from tangleway.extras.till.messages import Token
from tangleway.extras.till.spent_tokens import SpentTokens
from tangleway.runtime import MemoryJournal

FIRST = 200
"""The issue with which the till begins."""


PAYMENT = bytes(RECORD_SIZE)
"""A record; what it says does not matter here."""


def token(issue: int) -> Token:
    return Token(f"message {issue}".encode(), b"", issue)


async def test_journal_size_stays_bounded_as_token_issues_expire() -> None:
    journal = MemoryJournal()
    sizes = []
    for issue in range(FIRST, FIRST + 3 * GOOD_FOR):
        handed_in = await SpentTokens.open(journal, issue)
        await handed_in.take(b"%16d" % issue, (token(issue),), PAYMENT)
        await handed_in.end(issue)
        sizes.append(len(await journal.notes(f"till/{FIRST // 100}")))
    assert sizes == [2 * min(count, GOOD_FOR + 1) for count in range(1, len(sizes) + 1)]


async def test_tokens_of_a_pruned_issue_are_refused_as_expired() -> None:
    """Also after a restart, and when the clock goes back."""
    journal = MemoryJournal()
    handed_in = await SpentTokens.open(journal, FIRST)
    question = b"a question"
    await handed_in.take(question, (token(FIRST),), PAYMENT)
    await handed_in.check_unspent((token(FIRST),), question)
    with pytest.raises(SpentTokenError, match="a trip token was already returned"):
        await handed_in.check_unspent((token(FIRST),), b"another")
    await handed_in.end(FIRST + GOOD_FOR + 1)
    for each in (handed_in, await SpentTokens.open(journal, FIRST)):
        await each.end(FIRST)
        assert await journal.notes(f"till/{FIRST}/") == {}
        with pytest.raises(SpentTokenError, match="these trip tokens have expired"):
            await each.check_unspent((token(FIRST),), question)


async def test_crash_while_pruning_spent_tokens_allows_no_double_spend() -> None:
    """An issue is marked as expired before its entries are deleted."""
    journal = MemoryJournal()
    handed_in = await SpentTokens.open(journal, FIRST)
    await handed_in.take(b"a question", (token(FIRST),), PAYMENT)
    note_all = journal.note_all

    async def forget_some(notes: Mapping[str, bytes | None]) -> None:
        await note_all(notes)
        if None in notes.values():
            raise SystemError("the machine has lost its power")

    journal.note_all = forget_some
    with pytest.raises(SystemError):
        await handed_in.end(FIRST + GOOD_FOR + 1)
    journal.note_all = note_all
    again = await SpentTokens.open(journal, FIRST)
    with pytest.raises(SpentTokenError, match="these trip tokens have expired"):
        await again.check_unspent((token(FIRST),), b"another")
