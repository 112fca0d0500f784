"""Asks validators whether a ledger is an old copy.

A node's data may have been copied here, perhaps from a backup. Then the node may already have
signed more records than its log contains. If it continued, accounts could spend the same money
again. So it accepts nothing until its validators have answered. If a validator has signed a longer
ledger, the data is an old copy, and the node never serves it.

Not every copy can be detected: a disk that was restored from its own snapshot looks unchanged. So
each start asks the validators, for two seconds. Only signatures made since the start count, because
anybody can copy older ones. A machine may start with the time of its last shutdown, so only start
proofs end the wait early: until then, real validators have time to report a longer ledger.
"""

from collections.abc import Callable, Collection, Mapping

import structlog

from ledger_core import Policy

ALL_WITHIN_US = 10_000_000
"""How long a starting node waits until all validators have answered. After that, fewer answers are
enough. Validators connect within two seconds. [µs]"""

ASKED_FOR_US = 2_000_000
"""When a node starts, it asks its validators whether its ledger is an old copy. It waits this long
for answers if nothing else suggests an old copy. [µs]"""

WAS_COPIED = "This ledger is a copy: later payments may be missing. "
WAS_EMPTY = "This ledger is empty, although its network is older: earlier payments may be missing. "
"""The message for the operator if the ledger is empty, but its network is older."""


class OldCopyGuard:
    """Decides when a node may continue with a ledger that may be an old copy, such as a backup.

    The node may continue when enough validators have answered since it started.

    Args:
        policy: The policy with the validators.
        sizes: The number of records in the largest checkpoint that each validator has submitted, by
            its name.
        clock: Returns the time. [µs]
        on_confirmed: Called once, when enough validators have answered.
        is_empty: Whether the ledger contains only the genesis, although the network is older.
        is_copy: Whether anything indicates a copy. If nothing does, the ledger continues after a
            short wait.
        proved: The names of the validators that have sent a start proof; None if all of `sizes`
            count as proved.
        is_successor: Whether the node has just taken over. The lost operator's validator will not
            answer, and the others have compared their ledgers with this one.
        is_promoted: Whether the copy is a promoted replica. The lost machine's validator will not
            answer either.
        is_new: Whether the network has just been founded, so that no later copy can exist.
        needs_all: Whether the caller also waits for the last validator, as the warning then says.
    """

    def __init__(
        self,
        policy: Policy,
        sizes: Mapping[str, int],
        *,
        clock: Callable[[], int],
        on_confirmed: Callable[[], None] = lambda: None,
        is_empty: bool = False,
        is_copy: bool = True,
        proved: Collection[str] | None = None,
        is_successor: bool = False,
        is_promoted: bool = False,
        is_new: bool = False,
        needs_all: bool = False,
    ) -> None:
        self._number = len(policy.validators)
        # So many that every possible quorum includes one of them.
        self._needed = self._number - policy.quorum + 1 if self._number else 0
        self._sizes = sizes
        self._proved = sizes if proved is None else proved
        self._clock = clock
        self._on_confirmed = on_confirmed
        self._is_copy = is_copy
        self._is_new = is_new
        expects_all = is_copy and not is_successor and not is_promoted
        self._until_us = clock() + (ALL_WITHIN_US if expects_all else ASKED_FOR_US)
        self._may_continue = not is_copy and not self._number
        self._log = structlog.get_logger()
        if is_copy and is_successor:
            self._log.warning(
                "takeover",
                message="The node serves once validators have signed its change, and run again.",
            )
        elif is_copy:
            self._warn("all" if needs_all else str(self._needed), is_empty=is_empty)

    def may_continue(self) -> bool:
        """Return whether the ledger may continue."""
        if not self._may_continue:
            is_over = self._clock() >= self._until_us
            if len(self._proved) >= self._number or (is_over and len(self._sizes) >= self._needed):
                self._may_continue = True
                self._on_confirmed()
            elif is_over and not self._is_copy:
                self._may_continue = True
                if not self._is_new:
                    self._log.warning(
                        "validators away",
                        message="Too few validators have answered, so the node starts without"
                        " them. That is safe unless this disk was reset to an earlier snapshot: if"
                        " it was, stop the node and restore the latest copy.",
                    )
        return self._may_continue

    def _warn(self, needed: str, *, is_empty: bool) -> None:
        """Tell the operator why a node with a copied ledger does not start yet."""
        self._log.warning(
            "copy",
            message=(WAS_EMPTY if is_empty else WAS_COPIED)
            + (
                f"The node accepts nothing until {needed} of its validators have answered"
                " how many transactions they know. If they are lost, start it with --accept-copy,"
                " which gives up any later payments."
                if self._number
                else "There are no validators that could tell whether a newer copy exists."
            ),
        )
