"""Continues a sale that an error in the program has interrupted, as after a crash."""

from collections.abc import Callable
from functools import partial

from tangleway.negotiation import DialogueState
from tangleway.runtime.journal.session_summary import SessionSummary
from tangleway.runtime.runtime import Runtime
from tangleway.runtime.sessions.seller.sale import SellerSession
from tangleway.runtime.tasks import run_until_error

INTERRUPTIONS_MAX = 5
"""After so many errors in the program without a voucher in between, a session waits until the
program is restarted, because the error would probably repeat forever."""

RESUMPTIONS_MAX = 3
"""After up to so many of these errors, a charge goes on. The next attempt only ends and bills it,
because nobody watches its outlet meanwhile."""

SESSION_RESTART_S = 1.0
"""Pause before an interrupted session is continued. It grows with each interruption. [real s]"""


async def continue_after_error(
    sale: SellerSession,
    error: BaseException | None,
    *,
    runtime: Runtime,
    reopen: Callable[[DialogueState, SessionSummary], SellerSession],
) -> SellerSession:
    """Run a dialogue again from the journal until it ends or is given up; return its last sale.

    Args:
        reopen: Replaces the dialogue's sale with a new one.
    """
    dialogue = sale.memory.dialogue.hex()
    log = runtime.log.bind(dialogue=dialogue[:8])
    interruptions = 0
    vouched = sale.memory.vouched
    while error is not None:
        interruptions = 1 if sale.memory.vouched > vouched else interruptions + 1
        vouched = sale.memory.vouched
        log.error("a session was interrupted", times=interruptions, exc_info=error)

        entry = await runtime.journal.session(dialogue)
        if entry is None or entry.ended:
            break  # There was no message yet, or the dialogue has ended.
        if interruptions == INTERRUPTIONS_MAX:
            log.error("a session has failed; it continues after the next start")
            await sale.salvage()
            break

        await runtime.clock.sleep(SESSION_RESTART_S * interruptions)
        sale = reopen(DialogueState.decode(entry.snapshot), SessionSummary.of(entry))
        reason = f"a bug in the seller's program: {error!r}"
        first = partial(sale.end_after_error, reason, may_go_on=interruptions <= RESUMPTIONS_MAX)
        error = await run_until_error(partial(sale.run, first))
    return sale
