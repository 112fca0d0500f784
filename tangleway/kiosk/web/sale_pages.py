"""The page of a sale, and its buttons. Each button leads back to the page, in its new state."""

from collections.abc import Callable
from contextlib import suppress
from http import HTTPStatus
from typing import NamedTuple

import msgspec
from aiohttp import web

from charger_agent.power.planner import TRIAL_S
from ledger_core import TanglewayError
from ledger_core.units import US_PER_S
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.offers.quotes import ShownPrice
from tangleway.kiosk.reasons import Reason, translatable
from tangleway.kiosk.sales.parked_cost import ParkedCost
from tangleway.kiosk.sales.running import LiveSale
from tangleway.kiosk.sales.running_cost import cost_now
from tangleway.kiosk.sales.saved_sales import (
    ChargeSale,
    SaleStage,
    StaySale,
    VisitorSale,
    stay_after,
)
from tangleway.kiosk.sales.toll_passes import PASS_US
from tangleway.kiosk.web.bank_pages import BankPages
from tangleway.kiosk.web.cable_values import doubtful_gap
from tangleway.kiosk.web.card_pages import CardPages
from tangleway.kiosk.web.charge_estimates import awaited_price_us, short_of_money_wh
from tangleway.kiosk.web.end_reasons import end_reason
from tangleway.kiosk.web.forms import OldFormError, Seal
from tangleway.kiosk.web.layout import REFRESH_S, PageLayout
from tangleway.kiosk.web.phones import ONCE_S, Phones, phone_of
from tangleway.kiosk.web.price_texts import present_rate
from tangleway.kiosk.web.sale_looks import look_of
from tangleway.kiosk.web.sale_states import HEADLINES, SaleState, sale_state
from tangleway.kiosk.web.server import client_of
from tangleway.kiosk.web.stay_values import stay_values
from tangleway.negotiation import Service
from tangleway.negotiation.endings import REPLUG_S

FINAL = frozenset(
    {
        SaleState.PAID,
        SaleState.NOTHING_PAID,
        SaleState.LEFT_FOR_FREE,
        SaleState.SAID_LEFT,
        SaleState.TICKET_REFUSED,
        SaleState.TOLL_PAID,
        SaleState.TOLL_REFUNDED,
    }
)
"""The states of ended sales. Their pages still change with a refund, or when a button expires."""

OWING = frozenset({SaleState.DUE, SaleState.DUE_AFTER_LEAVING})

REFRESH_S_BY_STATE = {
    SaleState.STOPPING: 2,
    SaleState.SETTLING: 2,
    SaleState.ENTERING: 2,
    SaleState.LEAVING: 2,
    SaleState.EXIT_PAID: 10,
    **dict.fromkeys((SaleState.PARKED, SaleState.EXIT_FREE, *OWING, *FINAL), 30),
}
"""The interval at which a page updates itself, where it is not `REFRESH_S`. [s]"""

PARKED = frozenset({SaleState.PARKED, SaleState.PARKED_SITE_SILENT})

WAITING = frozenset({SaleState.WAITS_FOR_PRICE, SaleState.WAITS_FOR_SUN})

OPENING_SHOWN_US = 30 * US_PER_S
"""How long a page shows the answer to a request for a barrier: the time to drive through. [µs]"""

PARKED_BEFORE = "before"
"""A word in the address of a stay's page, if its card may be meant for a new stay."""

SALE_TEMPLATES = {Service.PARK: "parked", Service.TOLL: "toll_sale"}
"""The page of each service's sale; a charge has the template `sale`."""

OPENING_TEXTS = {
    ("exit", True): translatable("The exit opens again: drive now."),
    ("exit", False): translatable(
        "The exit does not open again: call the staff if you are still inside."
    ),
    ("entry", True): translatable("The entry opens again: drive now."),
    ("entry", False): translatable("The entry does not open again: call the staff."),
    ("toll", True): translatable("The barrier opens: have a good trip"),
    ("toll", False): translatable("The barrier does not open: drive up to it, or call the staff."),
}
"""By the barrier, and whether it opens."""


class SaleForm(msgspec.Struct, frozen=True):
    """The content of the forms on a sale's page."""

    number: str
    named: int | None = None
    """The sum on the button that ends a parked car's sale, if the page has one. [base units]"""


class BarrierAnswer(NamedTuple):
    """A seller's answer to a visitor who has asked for a barrier."""

    barrier: str
    opens: bool
    at_us: int


class SalePages:
    """The pages of a kiosk's sales.

    Args:
        bank: The pages for bank cards; None if the kiosk takes none.
        form_values: Returns the values of the form that pays a price, given the card's balance.
        ask_for_card: Returns the page that asks for a sale's card.
    """

    def __init__(
        self,
        kiosk: Kiosk,
        layout: PageLayout,
        *,
        phones: Phones,
        seal: Seal,
        cards: CardPages,
        bank: BankPages | None,
        form_values: Callable[[web.Request, ShownPrice, int | None], dict[str, object]],
        ask_for_card: Callable[[web.Request, VisitorSale], web.Response],
    ) -> None:
        self._kiosk = kiosk
        self._layout = layout
        self._phones = phones
        self._seal = seal
        self._cards = cards
        self._bank = bank
        self._form_values = form_values
        self._ask_for_card = ask_for_card
        self._openings: dict[str, BarrierAnswer] = {}
        """The recent answers, by the sale's number."""

    def routes(self) -> list[web.RouteDef]:
        return [
            web.get("/sale/{number}", self._open),
            web.post("/sale/{number}", self._control),
            web.post("/sale/{number}/enter", self._enter_again),
            web.post("/sale/{number}/pass", self._use_toll_pass),
        ]

    async def _open(self, request: web.Request) -> web.Response:
        return await self.show(request, await self._sale_of(request))

    async def show(
        self, request: web.Request, sale: VisitorSale, **refused: object
    ) -> web.Response:
        """Show the progress of a sale, or its cost.

        Args:
            request: The phone's request.
            **refused: The form that the visitor has just sent in vain: see `refused_form_values`.
        """
        live = self._kiosk.live(sale.number)
        is_car_park = sale.quote.service is Service.PARK
        is_parked_now = is_car_park and live is not None and not live.has_left
        is_inside = is_parked_now or await self._kiosk.is_inside(sale)
        # A false code at the exit could lead to the page of another visitor.
        if is_inside and not await self._phones.may_see(request, sale):
            return self._ask_for_card(request, sale)

        way_out = None
        trouble = None
        if live is None or stay_after(sale):
            try:
                way_out = await self._kiosk.way_out(sale)
            except TanglewayError as error:  # The page asks again.
                trouble = error
        has_toll_pass = await self._kiosk.has_toll_pass(sale, client=client_of(request))
        known = self._phones.card_cookie(request)
        balance = None if known is None else await self._cards.spendable(known.card)

        # The sale may have changed meanwhile. From here on, no other task runs.
        sale = await self._kiosk.sale(sale.number) or sale
        live = self._kiosk.live(sale.number)
        other_parts = self._kiosk.sales.other_parts(sale)
        state = sale_state(
            sale,
            live,
            now_us=self._kiosk.now_us(),
            way_out=way_out,
            is_exit_unknown=trouble is not None,
            is_partly_paid=bool(other_parts),
        )
        opening = self._opening_of(sale)
        has_ended = sale.stage is SaleStage.ENDED and not stay_after(sale)
        stay = stay_values(self._kiosk, sale, self._layout.wording(request), way_out=way_out)
        form = SaleForm(sale.number, stay.named if state in PARKED else None)
        values = self._progress_values(request, sale, live, state=state)
        if state is SaleState.PARKED and stay.cost is not None:
            values["cost"] = stay.cost
        page = self._layout.render(
            request,
            SALE_TEMPLATES.get(sale.quote.service, "sale"),
            state=state,
            refresh_s=REFRESH_S if opening else REFRESH_S_BY_STATE.get(state, REFRESH_S),
            is_final=state in FINAL and not opening,
            has_fields=state in OWING and not opening,
            sale=sale,
            stay=stay,
            other_parts=other_parts,
            total=sale.paid + sum(each.paid for each in other_parts),
            end_reason=end_reason(sale, up_to=self._kiosk.up_to),
            opening=OPENING_TEXTS[opening.barrier, opening.opens] if opening else "",
            balance=balance if known is not None and sale.payer == known.card else None,
            reserved=self._cards.reserved_on_card(request),
            knows_card=self._phones.remembers(request, sale)
            and (has_ended or PARKED_BEFORE in request.query),
            was_parked_before=PARKED_BEFORE in request.query,
            seal=self._seal.close(form, phone_of(request)),
            way_out=None if way_out is None else self._form_values(request, way_out, balance),
            trouble=trouble,
            has_toll_pass=has_toll_pass,
            exit_code=self._bank.exit_code(sale) if self._bank and is_inside else "",
            **values,
            **self._barrier_values(sale, way_out),
            **refused,
        )
        self._keep_card_for_retry(request, page, sale)
        return page

    def _keep_card_for_retry(
        self, request: web.Request, page: web.Response, sale: VisitorSale
    ) -> None:
        """Let a phone that a barrier has just refused try again without the card's code."""
        known = self._phones.card_cookie(request)
        if known is None or (known.visit, known.card) != (sale.number, sale.payer):
            return
        is_at_entry = sale.quote.service is not Service.CHARGE and not sale.quote.stay
        has_entered = isinstance(sale, StaySale) and (sale.stay or sale.left_us)
        is_recent = self._kiosk.now_us() < sale.began_us + ONCE_S * US_PER_S
        if is_at_entry and sale.was_refused and is_recent and not has_entered:
            self._phones.keep_card(page, phone_of(request), known.card)

    def _progress_values(
        self, request: web.Request, sale: VisitorSale, live: LiveSale | None, *, state: SaleState
    ) -> dict[str, object]:
        """Return the headline and the figures of a sale's page."""
        words = self._layout.wording(request)
        now_us = self._kiosk.now_us()
        progress = None if live is None or live.is_waiting else live.progress
        start_us = progress.waits_until_us if progress is not None and state in WAITING else 0
        start = words.time_of_day(start_us, sale.quote.zone) if start_us else ""
        ready_us = sale.quote.ready_by_us
        cost = sale.paid if live is None else cost_now(live, speed=self._kiosk.clock.speed)
        latest = None if live is None else live.purchases.latest
        tariff = None if latest is None or latest.terms is None else latest.terms.tariff
        awaited_us = awaited_price_us(tariff, start_us) if tariff and start_us else start_us
        earlier = () if live is None else live.purchases.agreements[:-1]
        time_s = sum(each.bill.usage.stay_s for each in earlier)
        time_s += 0 if progress is None else progress.time_s
        return {
            "headline": words.gettext(HEADLINES[state], time=start),
            "look": look_of(state),
            "progress": progress,
            "cost": cost,
            "at_most": _cost_max(sale),
            "short_of_money_wh": short_of_money_wh(sale.quote, _cost_max(sale)),
            "time_s": time_s,
            "may_be_trial": ready_us > now_us and time_s < TRIAL_S,
            "start": start,
            "ready_at": words.time_of_day(ready_us, sale.quote.zone) if ready_us > now_us else "",
            "rate": present_rate(tariff, now_us, words) if tariff else "",
            "awaited_at": words.time_of_day(awaited_us, sale.quote.zone) if start_us else "",
            "awaited_rate": present_rate(tariff, awaited_us, words) if tariff and start_us else "",
            "obstacle": None if live is None else live.obstacle,
            "asks_for_car": live is not None and self._asks_for_car(live),
            "entry_refusal": None if live is None else live.entry_refusal,
            "has_charged": live is not None and live.is_charging.is_set(),
            "is_cable_hidden": live is not None and live.is_cable_hidden(now_us),
            "replug_s": REPLUG_S,
            "gap": doubtful_gap(sale, live, cost=cost),
        }

    def _asks_for_car(self, live: LiveSale) -> bool:
        """Return whether a takeover waits for its visitor. Only the kiosk's own sales count."""
        if not live.needs_takeover_confirmation:
            return False
        return live.obstacle is Reason.USED_CABLE or self._kiosk.sales.ahead_of(live) is not None

    def _barrier_values(self, sale: VisitorSale, way_out: ShownPrice | None) -> dict[str, object]:
        """Return the values with which a stay's page asks where the car is."""
        left_us = None if way_out is None else way_out.may_have_left_us
        return {
            "toll_pass_until_us": sale.ended_us + PASS_US,
            "may_open_again": self._kiosk.may_open_again(sale),
            "may_enter_again": self._kiosk.may_enter_again(sale),
            "exit_failure": _exit_failure(sale, up_to=self._kiosk.up_to),
            "left_us": left_us,
            "left_ago_s": max(0, self._kiosk.now_us() - (left_us or 0)) // US_PER_S,
        }

    async def _control(self, request: web.Request) -> web.Response:
        """Do what a button on a sale's page asks for.

        The field `do` is `again` (open the exit once more), `left` (the car has left), `inside`
        (it has not), `now` (charge at once), `mine` (take over another purchase's cable) or `stop`,
        which ends a charge or pays for a stay.
        """
        sale = await self._sale_in_form(request)
        fields = await request.post()
        action = fields.get("do", "stop" if fields.keys() == {"seal"} else "")
        client = client_of(request)
        if action == "again":
            opens = await self._kiosk.open_again(sale, client=client)
            raise self._after_opening(sale, "exit", opens=opens)

        if not await self._phones.may_see(request, sale):
            if action == "stop" and isinstance(sale, ChargeSale):
                return self._cards.code_for_stop_page(request, sale)
            page = self._ask_for_card(request, sale)
            page.set_status(HTTPStatus.FORBIDDEN)
            return page
        if action == "stop" and await self._leave_or_ask_again(request, sale):
            return await self.show(request, sale, notice=Reason.MORE_IS_DUE)
        if (live := self._kiosk.live(sale.number)) is not None:
            if action == "stop" and not sale.quote.stay:  # A way out ends by itself.
                live.stop()
            elif action == "now":
                await self._kiosk.charge_now(live)
            elif action == "mine":
                await self._kiosk.confirm_takeover(live)
        elif action == "left":
            with suppress(TanglewayError):  # The sale's page says why.
                await self._kiosk.confirm_left(sale, client=client)
        elif action == "inside":
            with suppress(TanglewayError):  # The button stays.
                await self._kiosk.retract_exit_report(sale, client=client)
        raise web.HTTPSeeOther(f"/sale/{sale.number}")

    async def _leave_or_ask_again(self, request: web.Request, sale: VisitorSale) -> bool:
        """End a parked car's sale at the sum on its button; return whether the page asks again."""
        named = (await self._form_in(request)).named
        if (parked := ParkedCost.of(self._kiosk.live(sale.number), self._kiosk.clock)) is not None:
            return named is None or not await parked.end_within(named, self._kiosk.journal)
        if named is None or not isinstance(sale, StaySale) or sale.exit_paid_us:
            return False
        with suppress(TanglewayError):  # The sale has ended by itself, and its page says the rest.
            way_out = await self._kiosk.way_out(sale)
            return way_out is not None and way_out.at_most > 0
        return False

    async def _enter_again(self, request: web.Request) -> web.Response:
        """Ask a car park to open its entry once more, because another car has taken the opening."""
        sale = await self._sale_in_form(request)
        if not await self._phones.may_see(request, sale):
            return self._ask_for_card(request, sale)
        opens = await self._kiosk.enter_again(sale, client=client_of(request))
        raise self._after_opening(sale, "entry", opens=opens)

    async def _use_toll_pass(self, request: web.Request) -> web.Response:
        """Ask a toll gate to open for a toll that was paid too early, or whose car was too slow."""
        sale = await self._sale_in_form(request)
        opens = await self._kiosk.use_toll_pass(sale, client=client_of(request))
        raise self._after_opening(sale, "toll", opens=opens)

    def _after_opening(self, sale: VisitorSale, barrier: str, *, opens: bool) -> web.HTTPSeeOther:
        """Keep an answer for the sale's page. A second tap does not take back an opening."""
        now_us = self._kiosk.now_us()
        since_us = now_us - OPENING_SHOWN_US
        self._openings = {key: it for key, it in self._openings.items() if it.at_us > since_us}
        before = self._opening_of(sale)
        if opens or before is None or (before.barrier, before.opens) != (barrier, True):
            self._openings[sale.number] = BarrierAnswer(barrier, opens, now_us)
        return web.HTTPSeeOther(f"/sale/{sale.number}")

    def _opening_of(self, sale: VisitorSale) -> BarrierAnswer | None:
        opening = self._openings.get(sale.number)
        is_recent = opening and self._kiosk.now_us() < opening.at_us + OPENING_SHOWN_US
        return opening if is_recent else None

    async def _sale_in_form(self, request: web.Request) -> VisitorSale:
        """Return the sale whose page has sent a form; raise an `OldFormError` for other forms."""
        sale = await self._sale_of(request)
        if (await self._form_in(request)).number != sale.number:
            raise OldFormError(Reason.OLD_PAGE)
        return sale

    async def _form_in(self, request: web.Request) -> SaleForm:
        fields = await request.post()
        return self._seal.open(str(fields.get("seal", "")), phone_of(request), SaleForm)

    async def _sale_of(self, request: web.Request) -> VisitorSale:
        sale = await self._kiosk.sale(request.match_info["number"])
        if sale is None:
            raise web.HTTPNotFound
        return sale


def _cost_max(sale: VisitorSale) -> int:
    """Return the most that a running sale can still cost. [base units]"""
    budget = sale.budget if isinstance(sale, ChargeSale) else 0
    limit = sale.quote.at_most if sale.reserved is None else budget or sale.reserved
    maximum = sale.quote.tariff.maximum
    return limit if maximum is None else min(limit, maximum)


def _exit_failure(sale: VisitorSale, *, up_to: int) -> str:
    """Return why a sale has not opened the exit, unless only its card was too low; or nothing."""
    if not isinstance(sale, StaySale) or sale.too_little or sale.exit_paid_us:
        return ""
    is_refused = sale.quote.stay and not sale.paid
    has_failed = is_refused or sale.reason == Reason.STILL_SHUT
    return end_reason(sale, up_to=up_to) if has_failed else ""
