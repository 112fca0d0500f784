"""The option `--accept-copy`: an operator vouches for a ledger that may be an old copy."""

from collections.abc import Iterable
from contextlib import closing
from pathlib import Path

from tangleway.basics.terminal_lines import remark
from tangleway.node import NodeSettings, ValidatorSettings
from tangleway.node.store import (
    DataDirectory,
    Doubt,
    has_ledger,
    longest_ledgers,
    noted_doubts,
    parse_store,
)
from tangleway.settings import load

NODE_RISK = "payments that only an offline validator has will be lost"

VALIDATOR_RISK = "if it has signed more than this copy, it may help to make a second history final"


def accept_node_copy(config: Path, *, clears_server: bool = True) -> None:
    """Let a stopped node serve its ledger without waiting for validators.

    Args:
        clears_server: Whether a database server is running, and gets the decision now.

    Raises:
        UnavailableError: The node is running, or its server is not.
    """
    settings = load(config, NodeSettings)
    doubts = noted_doubts(Path(settings.data))
    _confirm(Path(settings.data))
    if clears_server and settings.store_url is not None:
        # Nodes that store files do not load these.
        from tangleway.node.store import clear_doubts, open_beside_node

        address = parse_store(settings.store_url, schema=settings.network)
        with closing(open_beside_node(address)) as database, database.reporting_failures():
            doubts |= clear_doubts(database)
    _warn(NODE_RISK)
    for warning in known_losses(doubts):
        remark(f"tangleway: WARNING: {warning}")


def known_losses(doubts: Iterable[Doubt]) -> list[str]:
    """Return a warning for each longer ledger that was known when the copy was accepted."""
    return [
        f"the validator {each.validator} has signed {each.size} transactions, more than this copy"
        " has: to keep them, stop this node now, and start that validator first"
        for each in longest_ledgers(doubts)
    ]


def accept_validator_copy(config: Path) -> None:
    """Let a stopped validator sign again without waiting for the others.

    Raises:
        UnavailableError: It is running.
    """
    accept_validator_data(Path(load(config, ValidatorSettings).data))


def accept_validator_data(data: Path) -> None:
    _confirm(data)
    _warn(VALIDATOR_RISK)


def _confirm(data: Path) -> None:
    if has_ledger(data):
        with DataDirectory(data) as directory:
            directory.confirm_latest()


def _warn(risk: str) -> None:
    remark(
        f"tangleway: WARNING: this copy now counts as the latest ({risk}): leave out --accept-copy"
        " at later starts"
    )
