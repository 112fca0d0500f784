"""An agent that is started twice on one journal."""

import os
from contextlib import AsyncExitStack
from pathlib import Path

import pytest
from structlog.testing import capture_logs

from ledger_core import KeyPair, UnavailableError
from tangleway.runtime import AgentSettings, open_runtime
from tangleway.runtime.errors import JournalInUseError, JournalUnavailableError
from tangleway.runtime.journal.reader import JournalReader
from tangleway.runtime.runtime import _open_journal_and_count_start
from tangleway.runtime.settings import LedgerSettings
from tangleway.settings import write_key


def settings_of(journal: Path) -> AgentSettings:
    """Return settings of an agent with a journal, and its key beside the journal."""
    key = KeyPair.generate().public_key.hex()
    return AgentSettings(
        name="site",
        network="street",
        key_file=str(journal.with_name("site.key")),
        journal=str(journal),
        ledger=LedgerSettings(endpoint="tcp://127.0.0.1:1", node_key=key),
    )


async def test_second_seller_on_the_same_journal_is_refused_without_changing_it(
    tmp_path: Path,
) -> None:
    """The error names the running process. Readers and buyers may share the journal."""
    journal, link = tmp_path / "journal.db", tmp_path / "link.db"
    link.symlink_to(journal)
    write_key(tmp_path / "site.key", KeyPair.generate())
    settings = settings_of(link)
    async with AsyncExitStack() as first:
        _, boot, *_ = await _open_journal_and_count_start(settings_of(journal), "toll", first)
        with pytest.raises(JournalInUseError, match=f"process {os.getpid()}") as refused:
            async with open_runtime(settings, role="charger"):
                pass
        assert refused.value.exit_code == UnavailableError.exit_code
        async with AsyncExitStack() as buyer:
            await _open_journal_and_count_start(settings_of(journal), "vehicle", buyer)
        with JournalReader(journal) as reader:
            assert reader.dialogues() == set()
    async with AsyncExitStack() as second:
        assert (await _open_journal_and_count_start(settings_of(link), "charger", second))[
            1
        ] == boot + 2


async def test_buyer_that_shares_a_sellers_journal_gets_a_warning(tmp_path: Path) -> None:
    journal = tmp_path / "journal.db"
    async with AsyncExitStack() as stack:
        with capture_logs() as reported:
            await _open_journal_and_count_start(settings_of(journal), "charger", stack)
            assert not reported
            await _open_journal_and_count_start(settings_of(journal), "vehicle", stack)
    [warning] = reported
    assert f"seller on this machine (process {os.getpid()}) uses {journal}" in warning["message"]


async def test_journal_in_a_missing_folder_raises_an_error(tmp_path: Path) -> None:
    """The folder is not created by accident."""
    async with AsyncExitStack() as stack:
        with pytest.raises(JournalUnavailableError, match="No such file or directory"):
            await _open_journal_and_count_start(
                settings_of(tmp_path / "none" / "journal.db"), "toll", stack
            )
