"""What a seller does with the sales that a restore has made old.

The *lost time* lies between a backup and its restore. A sale that was open in the backup may have
ended in it, and others may have followed. So such a sale costs at most its saved reading:

- A charge goes on, as after a doubtful gap, but the site waives all the rest, without a cap.
- A stay's agreement ends, and the car park decides what its car still owes.
- If the ledger has survived, and shows the sale's payment, the sale only ends.

The buyer's journal may be newer or older than the seller's. Then neither understands the other, and
the seller collects its saved voucher; see `SellerDialogue.end_without_buyer`. The holds of later
sales are left to `stray_holds`.
"""

from collections.abc import Callable

from tangleway.negotiation import (
    Command,
    Instant,
    Phase,
    SellerDialogue,
    Service,
    StopReason,
)
from tangleway.negotiation.seller import RESTARTED
from tangleway.runtime.ledger import LedgerChecks
from tangleway.runtime.runtime import Runtime
from tangleway.runtime.sessions.session import Session

BUYER_RETURNS_S = 120
"""How long a restored sale waits for its buyer: a kiosk starts together with its site. [real s]"""


class RestoredSale:
    """The rules for one sale of a seller whose journal may come from a backup.

    Args:
        is_own_kiosk: Returns whether an account is the seller's kiosk.
    """

    def __init__(
        self,
        session: Session,
        dialogue: SellerDialogue,
        *,
        runtime: Runtime,
        is_own_kiosk: Callable[[bytes], bool],
    ) -> None:
        self._session = session
        self._dialogue = dialogue
        self._memory = dialogue.memory
        self._runtime = runtime
        self._is_own_kiosk = is_own_kiosk
        self._mark = runtime.restored
        is_in_backup = self._mark is not None and self._mark.has_open(self._memory.dialogue)
        dialogue.is_restored = is_in_backup and self._memory.service.on_hold

    async def look_for_payment(self) -> None:
        """At the first start, find out whether the sale was paid in the lost time."""
        memory = self._memory
        mark = self._mark
        if mark is None or not self._dialogue.is_restored:
            return
        if memory.restored_at_us != mark.restored_at_us and memory.hold_until_us:
            runtime = self._runtime
            checks = LedgerChecks(runtime.ledger, runtime.wallet, runtime.clock)
            memory.is_paid_in_lost_time = await checks.is_closed(memory.hold)
        memory.restored_at_us = mark.restored_at_us

    def resume(self, now: Instant) -> list[Command]:
        """Continue the dialogue, or end it if only a charge could go on."""
        dialogue = self._dialogue
        memory = self._memory
        if not dialogue.is_restored:
            return dialogue.resume(now)
        self._session.start_task(self._await_buyer(), endless=True)
        if memory.is_paid_in_lost_time and memory.phase is Phase.OPEN:
            return dialogue.end_without_buyer(now)
        if memory.service is Service.PARK and memory.phase is Phase.OPEN:
            return dialogue.stop(RESTARTED, now, why=StopReason.RESTART)
        return dialogue.resume(now)

    async def _await_buyer(self) -> None:
        dialogue = self._dialogue
        await self._runtime.clock.sleep(BUYER_RETURNS_S)
        self._session.post(
            lambda now: [] if dialogue.is_in_step else dialogue.end_without_buyer(now)
        )

    def waive_rest(self) -> bool:
        """Waive a charge from its latest reading on, if it is older than the restore.

        Returns:
            Whether it is.
        """
        mark = self._mark
        memory = self._memory
        if mark is None or memory.service is not Service.CHARGE or memory.call is None:
            return False
        # A kiosk's purchase may have waited for its cable, or may need a further agreement.
        now_us = self._runtime.clock.now_us()
        is_old_purchase = 0 < memory.call.priced_at_us < mark.restored_at_us <= now_us
        if not (
            self._dialogue.is_restored or (is_old_purchase and self._is_own_kiosk(memory.partner))
        ):
            return False
        memory.restored_at_us = mark.restored_at_us
        self._dialogue.gaps.waive_rest(min(mark.backup_at_us, now_us), now_us)
        return True
