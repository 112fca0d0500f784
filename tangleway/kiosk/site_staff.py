"""Answers a charging site's requests for its staff: who pays where, free charges, and stops."""

import math
import secrets
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import asynccontextmanager
from hashlib import sha256
from itertools import islice
from pathlib import Path

import msgspec
from msgspec.structs import replace

from ledger_core import RefusedError, TanglewayError, format_money
from ledger_core.units import US_PER_DAY
from tangleway.alerts.alert import fault_alerts
from tangleway.alerts.faults import Faults
from tangleway.alerts.kinds.kiosk import MEMBERS_INVALID, SHORTFALL
from tangleway.alerts.problem import Problem
from tangleway.alerts.staff_link import (
    FREE_GROUP,
    LINK_EXPIRED,
    MEMBERS,
    REFUSAL_SHOWN_US,
    AskForReport,
    CheckPlace,
    DismissShortfalls,
    KioskPurchase,
    KioskReport,
    RefundBankPayment,
    SeenBadge,
    StaffRequest,
    StartFreeCharge,
    StopPurchases,
    UnsoldCables,
)
from tangleway.basics.commands import command_line
from tangleway.kiosk.bank.payments import BankPayments
from tangleway.kiosk.bank.staff_refunds import StaffRefunds
from tangleway.kiosk.cards.book import number_of
from tangleway.kiosk.cards.prepaid import PrepaidCards
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.local_dates import local_date
from tangleway.kiosk.members.member_file import MemberFile, member_problems
from tangleway.kiosk.members.on_account import FREE_PAYER, OnAccountPayments
from tangleway.kiosk.members.own_outlets import OwnOutlets
from tangleway.kiosk.reasons import Reason, reason_of
from tangleway.kiosk.rfid.linked_ids import LinkedIds
from tangleway.kiosk.sales.saved_sales import MEMBER_PAYER, ChargeSale, SaleStage, VisitorSale
from tangleway.kiosk.settings import KioskSettings
from tangleway.records import RecordSettings
from tangleway.runtime import Runtime, SystemClock
from tangleway.runtime.accounts import zone_named
from tangleway.settings import load

# Maximum number of refused badges that are remembered, and of bad rows in a report.
REFUSALS_KEPT = 50
PROBLEMS_REPORTED_MAX = 50

SHORTFALL_SHOWN_US = 3 * US_PER_DAY
"""How long after its Stop a charge with a shortfall is listed: a site has two days to bill it, and
staff need one more to see that. [µs]"""

NUMBER_SIZE = 16
"""The length of a sale's number, so that nobody can guess it. [random bytes]"""

RENEW_LINK = "ask the driver to scan the prepaid card, and to renew the link on its page"

FOR_STAFF = {
    Reason.STOPPED: "the driver has stopped it",
    Reason.ENDED: "staff or the site have ended it",
    Reason.LOW_CARD: "the card holds too little",
    Reason.REPLUG: "the station refuses to start: the cable must be plugged in again",
}
"""Reasons whose sentence addresses the driver."""


class _ReadId(msgspec.Struct, frozen=True, kw_only=True):
    """The fields of a `PresentedId` that staff see."""

    token: str
    seller: str
    outlets: tuple[str, ...] = ()
    station: tuple[str, ...] = ()
    plugged_before_s: dict[str, int] = {}

    @property
    def likely_outlet(self) -> str:
        """The outlet of the unpaid car that was plugged in last; else the station's first."""
        outlets = sorted(self.outlets, key=lambda each: self.plugged_before_s.get(each, math.inf))
        return next(iter((*outlets, *self.station)), "")


@asynccontextmanager
async def payments_on_account(
    settings: KioskSettings, runtime: Runtime, others: BankPayments | PrepaidCards
) -> AsyncIterator[OnAccountPayments]:
    """Yield a kiosk's payment service, with its members' file and the zone of its receipts."""
    zone = load(settings.records, RecordSettings).time_zone if settings.records else ""
    members = MemberFile(
        Path(settings.members),
        currency=runtime.currency,
        log=runtime.log,
        today=lambda: local_date(runtime.clock.now_us(), zone_named(zone)),
    )
    members.content()  # Bad rows are logged at the start.
    yield OnAccountPayments(others, runtime, members=members, time_zone=zone)


class SiteStaffDesk:
    """Answers a site's `StaffRequest`, and passes all other requests on.

    Args:
        otherwise: Answers the other requests. Its refusals of badges are remembered for staff.
        alerts: Returns all the kiosk's problems, for a charging site that runs without `site run`.
        refunds: Refunds bank payments; None if bank cards are turned off.
    """

    def __init__(
        self,
        kiosk: Kiosk,
        payments: OnAccountPayments,
        ids: LinkedIds,
        *,
        otherwise: Callable[[bytes, int], Awaitable[bytes]],
        alerts: Callable[[], Faults] = Faults,
        refunds: StaffRefunds | None = None,
    ) -> None:
        self._kiosk = kiosk
        self._payments = payments
        self._ids = ids
        self._otherwise = otherwise
        self._alerts = alerts
        self._refunds = refunds
        self._own_outlets = OwnOutlets(kiosk, payments.members)
        self._refused: deque[tuple[str, KioskPurchase, str]] = deque(maxlen=REFUSALS_KEPT)
        """The site, the attempt, and the badge if it is unknown."""
        self._listed: dict[str, str] = {}
        """The members' badges as stations have written them, by hash."""
        ids.members = lambda id_hash: payments.allowance(self._listed.get(id_hash, ""))

    async def answer(self, question: bytes, user: int) -> bytes:
        """Answer a request, which is one line of JSON."""
        try:
            request: StaffRequest = msgspec.json.decode(question, type=StaffRequest)
        except msgspec.DecodeError:
            return await self._pass_on(question, user)

        try:
            report = await self._carry_out(request)
        except TanglewayError as error:
            report = KioskReport(error=str(error), exit_code=error.exit_code)
        return msgspec.json.encode(report)

    async def _carry_out(self, request: StaffRequest) -> KioskReport:
        if isinstance(request, AskForReport):
            return await self._report(request)
        if isinstance(request, UnsoldCables):
            await self._own_outlets.buy_for(request)
            return KioskReport()
        if 0 < request.until_us < SystemClock().now_us():
            raise RefusedError("the request has reached the kiosk too late: repeat it")
        if isinstance(request, RefundBankPayment):
            return await self._refund(request)
        if isinstance(request, StartFreeCharge):
            return KioskReport(purchases=(await self._start_free(request),))
        if isinstance(request, CheckPlace):
            return await self._check_place(request)
        if isinstance(request, DismissShortfalls):
            return KioskReport(purchases=await self._dismiss_shortfalls(request))
        return KioskReport(purchases=self._stop(request))

    async def _refund(self, request: RefundBankPayment) -> KioskReport:
        refund = None if self._refunds is None else await self._refunds.refund(request)
        return KioskReport(bank_refund=refund, takes_bank_cards=self._refunds is not None)

    async def _check_place(self, request: CheckPlace) -> KioskReport:
        try:
            await self._kiosk.quote(request.seller, request.outlet)
        except TanglewayError as error:  # Any other refusal is about a place that exists.
            if reason_of(error) is Reason.NO_SUCH_PLACE:
                raise RefusedError(
                    f"{request.seller} has no outlet or bay {request.outlet!r}: check its settings"
                ) from error
        return KioskReport()

    async def _start_free(self, request: StartFreeCharge) -> KioskPurchase:
        kiosk = self._kiosk
        number = secrets.token_urlsafe(NUMBER_SIZE)
        if not kiosk.sells_at(request.seller):
            raise RefusedError(f"the kiosk does not sell for {request.seller}: add it to sellers")
        if kiosk.sales_at(request.seller, request.outlet):
            raise RefusedError(f"a purchase waits at outlet {request.outlet}: stop that first")

        price = await kiosk.quote(request.seller, request.outlet, has_cable=True, group=FREE_GROUP)
        if price.tariff.minimum or any(each.price for each in price.tariff.elements):
            raise RefusedError(
                "the site does not know this kiosk as its own: add the kiosk's address to"
                " pricing.kiosks, or to customers.txt"
            )
        live = await kiosk.begin(number, FREE_PAYER + number, replace(price, by_cable=False))
        assert live is not None, "its number is new"
        return self._purchase(live.charge)

    def _stop(self, request: StopPurchases) -> tuple[KioskPurchase, ...]:
        sales = self._kiosk.sales
        place = (request.seller, request.outlet)
        user = sales.user_of(*place)
        stopped = [user] if user else sales.sales_at(*place)
        for live in stopped:
            live.stop(Reason.ENDED)
        return tuple(self._purchase(it.sale) for it in stopped if isinstance(it.sale, ChargeSale))

    async def _dismiss_shortfalls(self, request: DismissShortfalls) -> tuple[KioskPurchase, ...]:
        sales = [
            each
            for each in _sales_with_shortfall(self._kiosk, request.seller)
            if each.quote.place == request.outlet and each.stage is SaleStage.ENDED
        ]
        for sale in sales:
            await self._kiosk.dismiss_shortfall(sale)
        return tuple(map(self._purchase, sales))

    # Reports.

    async def _report(self, request: AskForReport) -> KioskReport:
        if self._kiosk.sells_at(request.seller):
            self._payments.site_groups[request.seller] = request.groups
        refused = [(each, badge) for site, each, badge in self._refused if site == request.seller]
        since_us = self._kiosk.now_us() - REFUSAL_SHOWN_US
        unknown = {
            badge: SeenBadge(
                badge=badge,
                outlet=each.outlet,
                at_us=each.began_us,
                likely_member=self._payments.members.content().likely_owner(badge),
            )
            for each, badge in refused
            if badge and each.began_us >= since_us
        }
        purchases = [*self._purchases(request)]
        purchases += [each for each, _ in refused if each.began_us >= request.since_us]
        own = shortfalls_of(self._kiosk, request.seller)
        faults = Faults(self._alerts())
        for about in faults.keys() - own.keys():
            faults.end(about, SHORTFALL)
        return KioskReport(
            account=self._payments.account.hex(),
            time_zone=self._payments.time_zone,
            purchases=tuple(sorted(purchases, key=lambda each: each.began_us)),
            unknown_badges=tuple([each for each in unknown.values() if await self._is_new(each)]),
            member_problems=tuple(self._member_problems()[:PROBLEMS_REPORTED_MAX]),
            open_alerts=tuple(fault_alerts(faults)),
        )

    def faults(self) -> Faults:
        """Return the problems with payments and members."""
        problems = self._member_problems()
        others = f" (and {len(problems) - 1} more)" if len(problems) > 1 else ""
        members = {MEMBERS: MEMBERS_INVALID.quoting(problems[0] + others)} if problems else {}
        return Faults(self._payments.alerts, shortfalls_of(self._kiosk), members)

    def _purchases(self, request: AskForReport) -> Iterator[KioskPurchase]:
        sales = self._kiosk.sales.recent_charges(request.seller, since_us=request.since_us)
        return map(self._purchase, sales)

    def _purchase(self, sale: ChargeSale) -> KioskPurchase:
        live = self._kiosk.live(sale.number)
        is_running = live is not None and not sale.ended_us
        cause = sale.shown_reason or (live.obstacle if live else None) or ""
        reason = reason_of(cause, stopped=sale.stopped) if cause else None
        progress = live.progress if live else None
        return KioskPurchase(
            id=sha256(sale.number.encode()).hexdigest()[: 2 * NUMBER_SIZE],  # The number is secret.
            outlet=sale.quote.place,
            who=_payer_text(sale),
            began_us=sale.began_us,
            dialogues=sale.dialogues,
            # Until a reason is known, the site would record a failure without one.
            is_running=is_running or (live is not None and not cause),
            has_charged=bool(sale.energy_wh or (progress and progress.energy_wh)),
            code=reason.name.lower() if reason else "other",
            why=FOR_STAFF.get(reason, str(reason)) if reason else str(cause),
        )

    def _member_problems(self) -> list[str]:
        return member_problems(
            self._payments.members,
            groups=[group for each in self._payments.site_groups.values() for group in each],
            outlets_by_site=self._own_outlets.outlets_by_site,
        )

    # Badges.

    async def _pass_on(self, question: bytes, user: int) -> bytes:
        try:
            read = msgspec.json.decode(question, type=_ReadId)
        except msgspec.DecodeError:
            return await self._otherwise(question, user)

        self._note_if_listed(read.token)
        answer = await self._otherwise(question, user)
        if error := msgspec.json.decode(answer, type=KioskReport).error:
            await self._remember_refusal(read, error)
        return answer

    def _note_if_listed(self, badge: str) -> None:
        if self._payments.members.content().with_badge(badge):
            self._listed[self._ids.hash_of(badge)] = badge

    async def _remember_refusal(self, read: _ReadId, error: str) -> None:
        id_hash = self._ids.hash_of(read.token)
        payers = await self._ids.allowances(id_hash)
        expired = None if payers else await self._ids.expired_link(id_hash)
        is_known = bool(payers) or expired is not None
        member = next((each for each in payers if each.startswith(MEMBER_PAYER)), "")
        code = "badge_refused" if payers else "unknown_badge"
        if expired is not None:
            link = "car's link" if expired.is_car else "RFID link"
            code = LINK_EXPIRED
            error = f"the {link} has expired: {RENEW_LINK}"
        elif not payers:
            error = "the badge is neither a member's nor linked to a prepaid card"
        elif member and not any(payers.values()):
            code = "monthly_limit"
            error = "the member's monthly limit is reached"
        attempt = KioskPurchase(
            id=secrets.token_hex(NUMBER_SIZE),
            outlet=read.likely_outlet,
            who=member.removeprefix(MEMBER_PAYER) or ("linked badge" if is_known else ""),
            began_us=self._kiosk.now_us(),
            code=code,
            why=error,
        )
        self._refused.append((read.seller, attempt, "" if is_known else read.token))

    async def _is_new(self, seen: SeenBadge) -> bool:
        """Return whether a badge is still unknown: staff may have listed it since."""
        self._note_if_listed(seen.badge)
        return not await self._ids.allowances(self._ids.hash_of(seen.badge))


def shortfalls_of(kiosk: Kiosk, seller: str | None = None) -> dict[str, Problem]:
    """Return an alert for each recent charge whose payer has not paid the whole bill."""
    return {
        f"shortfall {sale.dialogue[:8]}": SHORTFALL(
            payer=_payer_text(sale),
            amount=format_money(sale.shortfall),
            outlet=sale.quote.place,
            command=command_line("site", "dismiss", sale.quote.place),
        )
        for sale in islice(_sales_with_shortfall(kiosk, seller), PROBLEMS_REPORTED_MAX)
    }


def _sales_with_shortfall(kiosk: Kiosk, seller: str | None) -> Iterator[ChargeSale]:
    since_us = kiosk.now_us() - SHORTFALL_SHOWN_US
    sales = kiosk.sales.shortfalls(since_us=since_us)
    return (each for each in sales if seller in {None, each.quote.seller})


def _payer_text(sale: VisitorSale) -> str:
    if sale.payer.startswith(MEMBER_PAYER):
        return sale.payer.removeprefix(MEMBER_PAYER)
    if sale.payer.startswith(FREE_PAYER):
        return FREE_GROUP
    if sale.is_by_bank:
        return f"bank card {sale.bank_card}".strip()
    return f"card {number_of(sale.payer)}"
