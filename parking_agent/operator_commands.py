"""The commands that staff send to a running car park or toll gate, and the way to send them.

`tangleway gate` and the dashboard's keys share this module. `operator_console` answers.
"""

from collections.abc import Collection, Mapping
from enum import StrEnum
from pathlib import Path
from typing import Protocol

import msgspec

from ledger_core import InputError
from tangleway.runtime import ask_agent

TEXT_LENGTH_MAX = 500
"""Maximum length of a reason or name. This is enough for a few sentences. [characters]"""

ALL_BARRIERS = "all"
"""Used instead of a barrier's name: all barriers open, and stay open."""

EVERYBODY = "all"
"""Used instead of a bay in a command that concerns all cars recorded as inside, for example after a
fire."""

ANSWER_TIMEOUT_S = 30.0
"""How long to wait for the site, which reports its progress after ten seconds. [s]"""


class Verb(StrEnum):
    """The kinds of operator commands."""

    OPEN = "open"
    """Open a barrier for one car; `all` opens every barrier until `RESUME`."""
    CLOSE = "close"
    """Let no more cars in; cars inside can leave as usual."""
    RESUME = "resume"
    """Sell as usual, after `CLOSE` or `OPEN all`."""
    LEFT = "left"
    """Record that a car has left through an open barrier; with `all`, record that all cars have
    left."""
    REFUND = "refund"
    """Refund a session."""
    SHOW = "show"
    """Show the site's state and the latest commands. A car park also looks for the plate in `who`,
    which is not saved."""
    DISMISS = "dismiss"
    """Take a warning off the list for staff, or a payment off a gantry's unmatched ones."""
    SETTLE = "settle"
    """Record that a gantry's unpaid crossing was paid in another way."""
    WAIVE = "waive"
    """Record that a gantry's unpaid crossing need not be paid."""


LIST_VERBS = frozenset({Verb.DISMISS, Verb.SETTLE, Verb.WAIVE})
"""The commands that concern lines of a list for staff, instead of a car."""


class SiteStanding(StrEnum):
    """A site's state, set by its operator."""

    OPEN = "open"
    """The site sells normally."""
    CLOSED = "closed"
    """No car can enter; cars inside can leave."""
    ALL_OPEN = "all open"
    """Every barrier stays open, and nothing is sold, for example during a fire."""


class OperatorCommand(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A command of an operator to a site.

    Raises:
        ValueError: A text is too long.
    """

    verb: Verb
    """The kind of command."""
    barrier: str = ""
    """The barrier to open."""
    who: str = ""
    """The car: its bay, its card's number, its plate, or the beginning of a session's id. For
    `LIST_VERBS`, the ids of the lines, separated by spaces."""
    amount: int | None = None
    """The amount to refund, None for everything that was paid. [base units]"""
    by: str = ""
    """The name of the person who gives the command."""
    reason: str = ""
    kiosk: str | msgspec.UnsetType = msgspec.UNSET
    """For a refund: the socket of the kiosk that has taken a bank card, if the sender knows it. It
    only routes the command, and is not stored."""

    def __post_init__(self) -> None:
        """Check the length of all texts."""
        if max(map(len, (self.barrier, self.who, self.by, self.reason))) > TEXT_LENGTH_MAX:
            raise ValueError(f"a text has more than {TEXT_LENGTH_MAX} characters: shorten it")


class NotedOrder(msgspec.Struct, frozen=True, kw_only=True):
    """A command in the site's journal, where it is never deleted."""

    at_us: int
    """When the command arrived. [µs since 1970]"""
    user: int
    """Id of the operating system's user that gave the command; -1 if unknown."""
    order: OperatorCommand
    """The command."""
    outcome: str = ""
    """The command's result; empty if the agent stopped before there was one."""


class Reply(msgspec.Struct, frozen=True, kw_only=True):
    """The answer to a command."""

    text: str
    """A message to the operator: what was done, or why nothing was done."""
    exit_code: int = 0
    """0 if done, otherwise the exit code of the error."""
    facts: dict[str, object] = {}
    """The result as data, for programs."""


def check_barrier(name: str, known: Collection[str]) -> None:
    """Check that a site has a barrier with the given name.

    Args:
        known: The names of its barriers.

    Raises:
        InputError: There is no such barrier.
    """
    if name not in known:
        names = " or ".join((*known, ALL_BARRIERS))
        raise InputError(f"there is no barrier {name!r}: choose {names}")


class _SocketSettings(Protocol):
    @property
    def name(self) -> str: ...

    @property
    def journal(self) -> str: ...

    @property
    def operator_folder(self) -> str | None: ...


def operator_socket_path(site: _SocketSettings) -> Path:
    """Return the path of a site's operator socket, from the settings of a car park or toll gate.

    It is in `operator_folder`, or next to the journal.
    """
    folder = site.operator_folder or Path(site.journal).parent
    return Path(folder, f"{site.name}.sock")


def send_command(
    socket: Path, fields: Mapping[str, object], *, within_s: float = ANSWER_TIMEOUT_S
) -> Reply:
    """Send the fields of an `OperatorCommand` to a site, and return its answer.

    Raises:
        InputError: The command is invalid.
        UnavailableError: The site does not answer, or this user may not command it.
    """
    try:
        command = msgspec.convert(fields, OperatorCommand)
    except msgspec.ValidationError as error:
        raise InputError(str(error)) from error
    answer = ask_agent(socket, msgspec.json.encode(command), within_s=within_s)
    return msgspec.json.decode(answer, type=Reply)
