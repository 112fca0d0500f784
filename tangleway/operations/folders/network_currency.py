"""How commands find the currency of their network in its files, without asking the node."""

import re
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from ledger_core import (
    TOKENS,
    Currency,
    TanglewayError,
    currency_called,
    currency_in_use,
    use_currency,
)
from tangleway.settings import SettingsError, read_table
from tangleway.settings.editing import change_settings

AGENTS = "agents.toml"
"""Name of the file with the table `[ledger]`, in a network's folder."""

JOURNAL_FILES = "journal*.db"
"""Pattern for the journals in agents' folders."""


def named_currency(name: str | None) -> Currency:
    """Return the currency of an option, written in any case; plain tokens without the option.

    Raises:
        AmountError: There is no such currency.
    """
    return TOKENS if name is None else currency_called(name) or Currency(name)


def settings_currency(file: Path) -> Currency:
    """Return the currency in the settings of an agent or a node; plain tokens if there is none."""
    try:
        table = read_table(file)
    except SettingsError:  # The command reports this when it loads the file.
        return TOKENS
    ledger = table.get("ledger")
    return Currency.announced((ledger if isinstance(ledger, dict) else table).get("currency"))


def journals_currency(journals: Iterable[Path]) -> Currency:
    """Return the currency in which an agent has last run, by the first journal that has one."""
    for file in journals:
        from tangleway.runtime import JournalReader  # Importing it takes half a second.

        with suppress(TanglewayError), JournalReader(file) as journal:
            if currency := journal.currency():
                return currency
    return TOKENS


def folder_currency(folder: Path) -> Currency:
    """Return the currency of a network's folder, or of the folder of an agent's journal."""
    return settings_currency(folder / AGENTS) or journals_currency(folder.glob(JOURNAL_FILES))


def stored_ledger_currency(folder: Path) -> Currency:
    """Return the currency of a stored ledger, which lies in its network's or its run's folder."""
    place = folder.absolute()
    names = (AGENTS, "node.toml", "settings.toml")  # A run's node has the last one.
    files = [each / name for each in (place, place / "ledger", place.parent) for name in names]
    files.append(place.parent.parent / AGENTS)  # A validator's folder has no such file.
    return next(filter(None, map(settings_currency, files)), TOKENS)


def adopt_currency(currency: Currency) -> None:
    """Show money in a currency for the rest of the command, unless it is plain tokens."""
    if currency:
        use_currency(currency)


def provisional_amount(text: str) -> int:
    """Read an amount before the node has named its currency. [base units]

    Before paying, check it again with `currency_in_use().parse`.

    Raises:
        AmountError: The text is no amount.
    """
    named = currency_called(re.sub(r"[\d\s.,]", "", text))
    return (currency_in_use() or named).parse(text)


def add_currency(file: Path, chosen: Currency) -> None:
    """Add the key `currency` to a settings file, and keep everything else as it is."""
    key = "ledger.currency" if "ledger" in read_table(file) else "currency"
    change_settings(file, {key: chosen.code})
