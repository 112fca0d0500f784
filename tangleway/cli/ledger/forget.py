"""The verb `ledger forget`: ends the alerts that only a person can end."""

from pathlib import Path
from typing import Annotated

import typer
from typer import Argument, Option

from ledger_core import InputError
from tangleway.basics.commands import command_line
from tangleway.basics.terminal_lines import say
from tangleway.operations.machines.changing import changing_town
from tangleway.operations.networks.known_sellers import KnownSellers

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway ledger forget street old-bridge")
def forget(
    folder: Annotated[Path, Argument(metavar="DIR", help="The folder of `ledger run`.")],
    seller: Annotated[str, Argument(metavar="[SELLER]", help="A seller that has left.")] = "",
    *,
    silent: Annotated[bool, Option("--silent", help="Forget all silent sellers.")] = False,
    evidence: Annotated[
        bool, Option("--evidence", help="Clear the alerts about a wrong ledger.")
    ] = False,
) -> int:
    """Stop expecting a seller that has left for good.

    `ledger run` follows within seconds. It expects the seller again as soon as it runs.
    """
    if bool(seller) + silent + evidence != 1:
        raise InputError("choose what to forget: one seller's name, --silent, or --evidence")
    with changing_town(folder):
        done = _clear_evidence(folder) if evidence else forget_sellers(folder, seller)
    say(done)
    return 0


def forget_sellers(folder: Path, name: str = "") -> str:
    """Forget the seller with a name, or else all silent ones; return a sentence about that.

    Raises:
        InputError: The folder knows no such seller.
    """
    known = _memory_in(folder)
    sellers = known.all()
    if name:
        sellers = [each for each in sellers if name in {each.name, f"{each.name} ({each.role})"}]
        if not sellers:
            raise InputError(
                f"no seller {name!r} is expected: see {command_line('status', folder)}"
            )
    else:
        sellers = [each for each in sellers if each.silent_since_us]
    known.remove(sellers)
    if len(sellers) == 1:
        return f"{sellers[0].name} is no longer expected, unless it runs again."
    return (
        f"{len(sellers):,} sellers are no longer expected." if sellers else "No seller is silent."
    )


def _clear_evidence(folder: Path) -> str:
    known = _memory_in(folder)
    known.remove(cleared := known.evidence())
    subjects = ", ".join(each.subject for each in cleared)
    return f"Cleared the evidence against {subjects}." if cleared else "There is no evidence."


def _memory_in(folder: Path) -> KnownSellers:
    known = KnownSellers(folder)
    if not known.file.exists():
        raise InputError(f"{folder} remembers no sellers: name the folder of tangleway ledger run")
    return known
