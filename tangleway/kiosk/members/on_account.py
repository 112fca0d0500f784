"""Payments without money: members charge on account, and staff start free charges.

The kiosk pays the site as for any visitor. A member's cost is recorded, to be billed later.

Several charges of a member share the rest of the monthly limit: each may use all of it, and they
stop when they have used it up together. What flows until then beyond the limit is not billed.
"""

import asyncio

from ledger_core import SUPPLY_MAX
from tangleway.alerts.faults import Faults
from tangleway.alerts.staff_link import FREE_GROUP
from tangleway.kiosk.bank.payments import BankPayments
from tangleway.kiosk.cards.prepaid import PrepaidCards
from tangleway.kiosk.errors import NoBalanceError, ReservationDeclinedError
from tangleway.kiosk.local_dates import local_date
from tangleway.kiosk.members.charge_table import MemberCharge, MemberCharges
from tangleway.kiosk.members.member_file import ListedMember, MemberFile, name_key
from tangleway.kiosk.payments import ChargeRequest, ReportingPayments, TakenPayment
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.sales.queries import SaleQueries
from tangleway.kiosk.sales.running import LiveSale
from tangleway.kiosk.sales.sale_store import load_sale
from tangleway.kiosk.sales.saved_sales import MEMBER_PAYER, VisitorSale
from tangleway.negotiation import DialogueState
from tangleway.runtime import Runtime
from tangleway.runtime.accounts import zone_named

LIMIT_CHECK_S = 2.0
"""The interval at which running charges are compared with their shared limit. [real s]"""

FREE_PAYER = "free/"
"""The prefix of the payer of a free charge; the sale's number follows."""


class OnAccountPayments:
    """A payment service for members and free charges; see `Payments`.

    Args:
        others: Takes the payments of all other payers.
        time_zone: The zone in which months begin; empty for the machine's.
    """

    def __init__(
        self,
        others: BankPayments | PrepaidCards,
        runtime: Runtime,
        *,
        members: MemberFile,
        time_zone: str,
    ) -> None:
        self.members = members
        self.time_zone = time_zone
        self.account = runtime.key_pair.public_key
        """The kiosk's own account, which pays the site."""
        self.site_groups: dict[str, tuple[str, ...]] = {}
        """The price groups that each charging site has reported."""
        self._others = others
        self._journal = runtime.journal
        self._clock = runtime.clock
        self._charges = MemberCharges(runtime.journal)
        self._reserving = asyncio.Lock()

    @property
    def alerts(self) -> Faults:
        """The problems with payments that staff must see, by what each is about."""
        return self._others.alerts if isinstance(self._others, BankPayments) else Faults()

    async def allowance(self, badge: str) -> dict[str, int]:
        """Return the member with a badge as a payer, with the rest of the limit; else nothing."""
        member = self.members.content().with_badge(badge)
        return {} if member is None else {MEMBER_PAYER + member.name: await self._left(member)}

    async def keep_limits(self, sales: SaleQueries) -> None:
        """Stop charges that have used up their member's limit together, until cancelled."""
        while True:
            for payer, charges in sales.running_by_member().items():
                if await self._is_used_up(payer, charges):
                    for each in charges:
                        each.stop(Reason.AMOUNT_REACHED)
            await self._clock.sleep(LIMIT_CHECK_S)

    async def _is_used_up(self, payer: str, charges: list[LiveSale]) -> bool:
        member = self._member(payer)
        if member is None or member.monthly_limit is None:
            return False
        async with self._reserving:  # A charge that ends meanwhile must not count twice.
            most = await self._charges.running(member.name)
            left = await self._left(member)
        running = [each for each in charges if each.sale.number in most]
        costs = {each.sale.number: each.progress.cost for each in running if each.progress}
        if len(running) == 1:  # It ends by itself, unless another one has used some of its money.
            sale = running[0].sale
            return (sale.reserved or 0) > most[sale.number] <= costs.get(sale.number, 0)
        return sum(costs.values()) >= left

    async def balance(self, payer: str, /) -> int | None:
        """See `PrepaidPayments`. A member has the rest of this month's limit."""
        if not payer.startswith(MEMBER_PAYER):
            return await self._others.balance(payer)
        member = self._member(payer)
        return 0 if member is None else await self._left(member)

    async def group_of(self, payer: str) -> str:
        """See `GroupedPayments`."""
        if payer.startswith(FREE_PAYER):
            return FREE_GROUP
        if not payer.startswith(MEMBER_PAYER):
            return await self._others.group_of(payer)
        member = self._member(payer)
        return "" if member is None else self.group_named(member.group) or member.group

    def charge_request_of(self, payer: str) -> ChargeRequest | None:
        """See `ChargeRequestPayments`."""
        if not payer.startswith(MEMBER_PAYER):
            return None
        return self.members.content().charge_requests.get(payer.removeprefix(MEMBER_PAYER))

    def owns_outlet(self, payer: str, seller: str, outlet: str) -> bool:
        """See `OwnOutletPayments`."""
        owners = self.members.content().own_outlets
        names = (outlet.casefold(), f"{seller}/{outlet}".casefold())
        return any(MEMBER_PAYER + owners[each] == payer for each in names if each in owners)

    def group_named(self, name: str) -> str:
        """Return the sites' price group with a name in any letter case; empty if there is none."""
        groups = [group for each in self.site_groups.values() for group in each]
        alike = (each for each in groups if each.casefold() == name.casefold())
        return name if name in groups else next(alike, "")

    async def reserve(self, sale: str, payer: str, amount: int) -> int:
        """See `Payments`."""
        if payer.startswith(FREE_PAYER):
            return amount
        if not payer.startswith(MEMBER_PAYER):
            return await self._others.reserve(sale, payer, amount)

        async with self._reserving:
            if (before := await self._charges.get(sale)) is not None:
                if before.cost is not None:
                    raise ReservationDeclinedError(Reason.SALE_IS_OVER)
                return before.reserved
            if not (reserved := min(amount, await self.balance(payer) or 0)):
                raise NoBalanceError(Reason.EMPTY_CARD)
            name = payer.removeprefix(MEMBER_PAYER)
            month = self._month()
            await self._charges.add(
                MemberCharge(sale=sale, member=name, month=month, reserved=reserved)
            )
            return reserved

    async def reduce(self, sale: str, amount: int) -> None:
        """See `ReducingPayments`."""
        if (charge := await self._charge(sale)) is None:
            await self._others.reduce(sale, amount)
        elif amount < charge.reserved:
            await self._charges.change(sale, reserved=amount)

    async def raise_to(self, sale: str, amount: int) -> int:
        """See `RaisingPayments`."""
        async with self._reserving:
            if (charge := await self._charge(sale)) is None:
                return await self._others.raise_to(sale, amount)
            left = await self.balance(MEMBER_PAYER + charge.member) or 0
            reserved = charge.reserved + min(left, max(0, amount - charge.reserved))
            await self._charges.change(sale, reserved=reserved)
            return reserved

    async def capture(self, sale: str, amount: int) -> None:
        """See `Payments`."""
        if not await self._close(sale, cost=amount):
            await self._others.capture(sale, amount)

    async def release(self, sale: str) -> None:
        """See `Payments`."""
        if not await self._close(sale, cost=0):
            await self._others.release(sale)

    async def taken_for(self, sale: str) -> TakenPayment | None:
        """See `ReportingPayments`. A member pays less than the cost if that exceeds the limit."""
        if (charge := await self._charge(sale)) is not None:
            return TakenPayment(amount=charge.cost or 0, payment_id="", card="")
        others = self._others
        return await others.taken_for(sale) if isinstance(others, ReportingPayments) else None

    async def is_refunded(self, sale: str, amount: int) -> bool:
        """See `ExternalRefundPayments`."""
        others = self._others
        return isinstance(others, BankPayments) and await others.is_refunded(sale, amount)

    async def refund(self, sale: str, amount: int) -> None:
        """See `RefundingPayments`. A member's refund lowers the bill, and what the limit counts."""
        if (charge := await self._charge(sale)) is None:
            await self._others.refund(sale, amount)
        elif (more := amount - await self._charges.refunded(charge)) > 0:
            refund = MemberCharge(
                sale=f"{sale}/{amount}",
                member=charge.member,
                month=self._month(),
                reserved=0,
                cost=0,
                refunded=more,
            )
            await self._charges.add(refund)

    async def forget(self, sale: str) -> None:
        """See `ForgettingPayments`. A member's charges stay, because bills are made from them."""
        if await self._charge(sale) is None:
            await self._others.forget(sale)
        else:
            await self._charges.delete_if_unsold(sale)

    async def move(self, earlier: str, sale: str, *, keep: int, amount: int) -> int:
        """See `MovingPayments`. Only stays do this, and nobody parks on account."""
        return await self._others.move(earlier, sale, keep=keep, amount=amount)

    async def _close(self, sale: str, *, cost: int) -> bool:
        """Record the cost of a sale; return False if it is another service's."""
        sold = load_sale(self._journal, sale)
        if sold is None or not sold.payer.startswith((MEMBER_PAYER, FREE_PAYER)):
            return False
        async with self._reserving:
            if (charge := await self._charge(sale)) is not None and charge.cost is None:
                charge.cost = min(cost, charge.reserved)
                charge.dialogues = " ".join(sold.dialogues)
                charge.month = self._month(await self._receipts_time_us(sold))
                member = self._member(sold.payer)
                left = await self._left(member) if member else SUPPLY_MAX
                counted = charge.cost if charge.month == self._month() else 0
                await self._charges.close(charge, left=max(0, left - counted))
        return True

    async def _receipts_time_us(self, sale: VisitorSale) -> int:
        """Return the time of a sale's last paid reading, which dates its receipt; 0 if unknown."""
        entry = await self._journal.session(sale.billed[-1]) if sale.billed else None
        chunks = DialogueState.decode(entry.snapshot).agreed_bill.chunks if entry else ()
        return chunks[-1].end.at_us if chunks else 0

    async def _charge(self, sale: str) -> MemberCharge | None:
        sold = load_sale(self._journal, sale)
        is_members = sold is not None and sold.payer.startswith(MEMBER_PAYER)
        return await self._charges.get(sale) if is_members else None

    def _member(self, payer: str) -> ListedMember | None:
        key = name_key(payer.removeprefix(MEMBER_PAYER))
        rows = self.members.content().rows
        return next((each for each in rows if name_key(each.name) == key), None)

    async def _left(self, member: ListedMember) -> int:
        if member.monthly_limit is None:
            return SUPPLY_MAX
        billed = await self._charges.billed(member.name, self._month())
        return max(0, member.monthly_limit - max(0, billed))

    def _month(self, at_us: int = 0) -> str:
        """Return the month of a time, by default the current one. [µs since 1970]"""
        return f"{local_date(at_us or self._clock.now_us(), zone_named(self.time_zone)):%Y-%m}"
