"""Chooses the first head of a town that is new, or comes from 0.6.0, from its databases."""

from collections.abc import Callable, Mapping
from typing import NamedTuple

from tangleway.operations.machines.database_servers import Boundary

UNCOMPARED = (
    "the first start of this version needs all machines: start ledger run there, or read its log"
)


class FirstHead(NamedTuple):
    """Either the head, or a problem with some members."""

    head: Boundary | None
    members: tuple[str, ...] = ()
    has_diverged: bool = False
    """Whether their databases differ; otherwise they could not be compared."""


def diverged_problem(ends: Mapping[str, Boundary | None]) -> str:
    """Return the alert about databases that differ, with the sizes by which a person chooses."""
    sizes = ", ".join(f"{member} has {end.size}" for member, end in ends.items() if end)
    return (
        f"their databases contain different transactions ({sizes}), so the town has stopped: move"
        " database/postgresql away on each machine whose history shall not count"
    )


def choose_first_head(
    ends: Mapping[str, Boundary | None],
    has: Callable[[str, Boundary], bool | None],
    *,
    is_new: bool,
) -> FirstHead:
    """Return the end of the longest database, if all others are prefixes of it.

    Args:
        ends: The end of each member's database; None if it is unknown.
        has: Returns whether a member's database contains an end; None if that is unknown.
        is_new: Whether nothing shows that the town has ever had a transaction.
    """
    known = {member: end for member, end in ends.items() if end is not None}
    longest = max(known, key=lambda member: known[member].size, default="")
    # Each payment is on two machines, so a town has none if all others are empty.
    if is_new and len(known) >= len(ends) - 1:
        return FirstHead(known[longest])
    if len(known) < len(ends):
        return FirstHead(None, tuple(sorted(ends.keys() - known.keys())))

    answers = {member: has(longest, end) for member, end in known.items()}
    if None in answers.values():
        return FirstHead(None, (longest,))
    if others := [member for member, is_prefix in answers.items() if not is_prefix]:
        return FirstHead(None, tuple(sorted([longest, *others])), has_diverged=True)
    return FirstHead(known[longest])
