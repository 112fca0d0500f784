"""The pages on which visitors link an id to their prepaid card, and see what their ids spend.

An *id* names an RFID card, or a car that identifies itself. A *sealed* value is one that the
browser cannot change.
"""

import re
from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from datetime import datetime
from decimal import Decimal
from typing import NamedTuple
from urllib.parse import urlencode

import msgspec
from aiohttp import web
from msgspec.structs import replace

from ledger_core import TOKEN, Currency, InputError
from ledger_core.units import US_PER_DAY, US_PER_S
from tangleway.kiosk.cards.prepaid import PrepaidCards
from tangleway.kiosk.cards.status import CardStatus, summary_of
from tangleway.kiosk.errors import ReservationDeclinedError
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.offers.quotes import FORM_US, ShownPrice
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.rfid.linked_ids import NAME_LENGTH_MAX, LinkDetails, LinkedId, LinkedIds
from tangleway.kiosk.sales.running import LiveSale
from tangleway.kiosk.sales.saved_sales import SALES_KEPT_US
from tangleway.kiosk.web.forms import OldFormError, Seal
from tangleway.kiosk.web.layout import PageLayout, page_address
from tangleway.kiosk.web.link_states import LinkListState, LinkState, link_state
from tangleway.kiosk.web.phones import Phones, phone_of
from tangleway.negotiation import Service

REQUEST_REFRESH_S = 2
"""The interval at which a page reloads itself while its visitor shows the id. [s]"""

CODE_DIGITS = 4
"""How much of an id's hash a page shows. It reveals nothing of the id. [hexadecimal digits]"""

_THOUSANDS = re.compile(r"(?<![\d.,])[1-9]\d{0,2}(?:[.,' ]\d{3})+(?!\d)")
"""A number like `1,000`, which is a thousand in some languages, and one in others."""


class LinkForm(msgspec.Struct, frozen=True):
    """The content of the form that links an id."""

    read_us: int
    """When the id was read. [µs since the Unix epoch]"""


class ChangeLinksForm(msgspec.Struct, frozen=True):
    """The content of the buttons that change or remove links; they need no card on the phone."""

    card: str
    id_hashes: tuple[str, ...]
    until_us: int
    """When the buttons expire. [µs since the Unix epoch]"""


class ShownLink(NamedTuple):
    """A link, as its payer sees it. Amounts are base units."""

    id_hash: str
    details: LinkDetails
    is_car: bool | None
    daily_limit: int
    spent_today: int
    spent: int
    """What it has spent in the last `days` days."""
    days: int
    expires: datetime
    has_expired: bool
    has_other_payers: bool
    is_members: bool
    """Whether staff have put the id into the members' file since it was linked."""
    seal: str
    """A sealed `ChangeLinksForm` for this link."""
    seal_of_all: str = ""
    """The same for all links of its prepaid card."""
    refusal: Reason | None = None
    """Why its prepaid card pays nothing, if so."""

    @property
    def typed_limit(self) -> str:
        """The daily limit as a visitor would type it."""
        return f"{Decimal(self.daily_limit) / TOKEN:f}"

    @property
    def may_replace_others(self) -> bool:
        """Whether it can pay, but another prepaid card's link may pay instead."""
        return self.has_other_payers and not (self.has_expired or self.refusal)

    @property
    def name_length_max(self) -> int:
        return NAME_LENGTH_MAX

    @property
    def code(self) -> str:
        """What tells it apart from other links, even if it has no name."""
        return self.id_hash[:CODE_DIGITS].upper()


class LinkPages:
    """The pages about linked ids.

    Args:
        kiosk: Knows what the ids have spent.
        layout: Renders the pages.
        phones: Knows the prepaid card on a phone.
        seal: Seals forms.
    """

    def __init__(
        self,
        kiosk: Kiosk,
        cards: PrepaidCards,
        ids: LinkedIds,
        *,
        layout: PageLayout,
        phones: Phones,
        seal: Seal,
    ) -> None:
        self._kiosk = kiosk
        self._cards = cards
        self._ids = ids
        self._layout = layout
        self._phones = phones
        self._seal = seal

    def routes(self) -> list[web.RouteDef]:
        return [
            web.get("/at/{seller}/{place}/link", self._show_request),
            web.post("/at/{seller}/{place}/confirm", self._confirm),
            web.get("/links", self._show_links),
            web.post("/links", self._change_links),
        ]

    async def begin_request(self, request: web.Request, shown: ShownPrice) -> None:
        """Wait for an id at an outlet, for the prepaid card on the visitor's phone.

        Raises:
            ReservationDeclinedError: The phone has no card with money, or the form no daily limit.
        """
        if not (card := self._card_on(request)):
            raise ReservationDeclinedError(Reason.LINK_NEEDS_CODE)
        summary = await summary_of(card, self._cards, self._kiosk)
        if summary.status is CardStatus.EMPTY:
            raise ReservationDeclinedError(Reason.LINK_NEEDS_MONEY)
        if summary.refusal is not None:
            raise ReservationDeclinedError(summary.refusal)

        typed = str((await request.post()).get("limit", ""))
        limit = parse_limit(typed, self._kiosk.currency)
        self._ids.request_link(card, seller=shown.seller, place=shown.place, daily_limit=limit)

    async def _show_request(self, request: web.Request) -> web.Response:
        """Ask for the id, ask whether it is the visitor's, or say what has come of it."""
        now_us = self._kiosk.now_us()
        state = LinkState.UNKNOWN_CARD
        linked = ""
        asked = None
        links = []
        if card := self._card_on(request):
            links = await self.links_of(request, card)
            asked = self._ids.requests.latest(card)
            details = {each.id_hash: each.details for each in links}
            outlet = "/".join(_outlet_of(request).values())
            state, linked = link_state(asked, details, outlet=outlet, now_us=now_us)

        values: dict[str, object] = {}
        is_open = state in {LinkState.WAITING, LinkState.ASKING}
        if asked is not None and is_open:
            values = {
                "asked": asked,
                "left_s": (asked.until_us - now_us) // US_PER_S,
                "read_s": (now_us - asked.read_us) // US_PER_S,
                "seal": self._seal.close(LinkForm(asked.read_us), phone_of(request)),
                "name_length_max": NAME_LENGTH_MAX,
            }
        return self._layout.render(
            request,
            "link",
            state=state,
            refresh_s=REQUEST_REFRESH_S if is_open else 0,
            has_fields=state is LinkState.ASKING,
            links=[] if is_open else [each for each in links if linked in {"", each.id_hash}],
            address=page_address(request),
            place={**_outlet_of(request), "service": Service.CHARGE},
            **values,
        )

    async def _confirm(self, request: web.Request) -> web.Response:
        """Link the id that was read, unless the visitor says that it is somebody else's."""
        fields = await request.post()
        outlet = _outlet_of(request)
        card = self._card_on(request)
        form = self._seal.open(str(fields.get("seal", "")), phone_of(request), LinkForm)
        if fields.get("do") == "mine":
            name = str(fields.get("name", ""))
            await self._ids.link(card, **outlet, read_us=form.read_us, name=name)
        elif (asked := self._ids.request_of(card, **outlet)) and asked.read_us == form.read_us:
            self._ids.cancel(card, **outlet)
        raise web.HTTPSeeOther(request.rel_url.raw_path.removesuffix("confirm") + "link")

    async def links_of(self, request: web.Request, card: str | None) -> list[ShownLink]:
        """Return the links of a prepaid card for the template `links.html`, the oldest first."""
        if card is None or not (links := await self._ids.links_of(card)):
            return []
        summary = await summary_of(card, self._cards, self._kiosk)
        form = ChangeLinksForm(card, tuple(links), self._expiry_us())
        seal_of_all = self._seal.close(form, phone_of(request))
        refusal = None if summary.is_active else summary.refusal
        shown = []
        for id_hash, each in links.items():
            link = await self._shown(replace(form, id_hashes=(id_hash,)), each, request)
            shown.append(link._replace(refusal=refusal, seal_of_all=seal_of_all))
        return sorted(shown, key=lambda each: each.details.linked_us)

    async def _shown(
        self, form: ChangeLinksForm, link: LinkedId, request: web.Request
    ) -> ShownLink:
        now_us = self._kiosk.now_us()
        (id_hash,) = form.id_hashes
        sales = self._ids.spending(id_hash, link, form.card)
        days = SALES_KEPT_US // US_PER_DAY
        spent = Counter[int]()  # By the number of days since then.
        for each in sales:
            live = self._kiosk.live(each.number)
            so_far = 0 if live is None or live.progress is None else live.progress.cost
            spent[self._ids.days_ago(each)] += each.amount if live is None else so_far

        expires_us = link.until_us[form.card]
        return ShownLink(
            id_hash=id_hash,
            details=link.details_of(form.card),
            is_car=link.is_car,
            daily_limit=link.limits[form.card],
            spent_today=spent[0],
            spent=sum(amount for ago, amount in spent.items() if ago < days),
            days=days,
            expires=datetime.fromtimestamp(expires_us / US_PER_S, self._ids.zone),
            has_expired=expires_us <= now_us,
            has_other_payers=bool(set(link.valid_payers(now_us)) - {form.card}),
            is_members=bool(await self._ids.on_account(id_hash)),
            seal=self._seal.close(form, phone_of(request)),
        )

    async def _change_links(self, request: web.Request) -> web.Response:
        """Do what a button below a link asks for, and lead to the page that shows the result.

        The button `remove` only asks. `confirm` removes and stops the links' charges, and `finish`
        removes and lets them go on. `move` removes the link of the prepaid card whose code was
        typed. The others are `renew` and `save`.
        """
        fields = await request.post()
        buttons = ("renew", "save", "move", "confirm", "finish")
        button = next((each for each in buttons if each in fields), "remove")
        sealed = str(fields.get(button, ""))
        form = self._opened(request, sealed)
        if form is not None and button == "save":
            try:
                await self._save(form, fields)
            except ReservationDeclinedError as error:
                typed = {name: str(fields.get(name, "")) for name in ("name", "limit")}
                refused = {"id_hashes": form.id_hashes, **typed}
                return await self._list_page(request, form, notice=error, refused_change=refused)
        elif form is not None and button == "move":
            if not await self._move(form, code=str(fields.get("other_code", ""))):
                notice = Reason.NOT_THE_OTHER_CARD
                return await self._list_page(request, form, notice=notice, unmoved=form.id_hashes)
        elif form is not None and button != "remove":
            await self._renew_or_remove(form, button)
        parameter = {"renew": "seal", "save": "saved", "move": "saved"}.get(button, "remove")
        raise web.HTTPSeeOther(f"/links?{urlencode({parameter: sealed})}")

    async def _save(self, form: ChangeLinksForm, fields: Mapping[str, object]) -> None:
        limit = parse_limit(str(fields.get("limit", "")), self._kiosk.currency)
        name = str(fields.get("name", ""))
        for id_hash in form.id_hashes:
            await self._ids.change(form.card, id_hash, name=name, daily_limit=limit)

    async def _move(self, form: ChangeLinksForm, *, code: str) -> bool:
        """Let a link replace that of another prepaid card, whose code proves its ownership."""
        former = await self._cards.find(code.strip()) or ""
        return await self._ids.replace_link(former, form.id_hashes[0], by=form.card)

    async def _renew_or_remove(self, form: ChangeLinksForm, button: str) -> None:
        for id_hash in form.id_hashes:
            if button == "renew":
                await self._ids.renew(form.card, id_hash)
            else:
                await self._ids.unlink(form.card, only=id_hash)
        if button == "confirm":
            for live in await self._charges_of(form):
                live.stop()

    async def _charges_of(self, form: ChangeLinksForm) -> list[LiveSale]:
        """Return the charges that a form's ids have begun on its card, unless they are ending."""
        running = [live for each in form.id_hashes for live in self._kiosk.sales.running_for(each)]
        payers = {form.card, *await self._cards.joined_to(form.card)} if running else set()
        return [live for live in running if live.sale.payer in payers and not live.is_ending]

    async def _show_links(self, request: web.Request) -> web.Response:
        """List a card's links; with `remove`, ask about some of them, or say that they are gone."""
        query = request.query
        sealed = query.get("remove") or query.get("saved") or query.get("seal", "")
        if (form := self._opened(request, sealed)) is None:
            return self._layout.render(
                request, "card_search", seller="", notice=Reason.OLD_SCAN, account_address=""
            )
        return await self._list_page(request, form)

    async def _list_page(
        self, request: web.Request, form: ChangeLinksForm, **refused: object
    ) -> web.Response:
        links = await self.links_of(request, form.card)
        meant = [each for each in links if each.id_hash in form.id_hashes]
        state = LinkListState.SAVED if meant and "saved" in request.query else LinkListState.LISTED
        if "remove" in request.query:
            state = LinkListState.ASKING if meant else LinkListState.REMOVED
            links = meant or links
        return self._layout.render(
            request,
            "link_list",
            refresh_s=0,
            state=state,
            links=links,
            seal=self._seal.close(form, phone_of(request)),
            is_on_phone=form.card == self._card_on(request),
            codes=[each[:CODE_DIGITS].upper() for each in form.id_hashes],
            charges=[live.sale for live in await self._charges_of(form)],
            **refused,
        )

    def _opened(self, request: web.Request, sealed: str) -> ChangeLinksForm | None:
        """Return the content of a button below a link; None if it is too old, or another's."""
        with suppress(OldFormError):
            form = self._seal.open(sealed, phone_of(request), ChangeLinksForm)
            if self._kiosk.now_us() <= form.until_us:
                return form
        return None

    def _expiry_us(self) -> int:
        return self._kiosk.now_us() + FORM_US

    def _card_on(self, request: web.Request) -> str:
        """Return the prepaid card that a phone can spend from; empty if there is none."""
        known = self._phones.unlimited_card_cookie(request)
        return "" if known is None else known.card


def parse_limit(typed: str, currency: Currency) -> int:
    """Return a typed daily limit. Its decimals may follow a point or a comma. [base units]

    Raises:
        ReservationDeclinedError: It is no sum above 0, has parts of a cent, or is ambiguous.
    """
    limit = 0
    with suppress(InputError):
        limit = currency.parse(typed.replace(",", "."))
    if _THOUSANDS.search(typed) or limit % currency.step:
        raise ReservationDeclinedError(Reason.UNCLEAR_LIMIT)
    if not limit:
        raise ReservationDeclinedError(Reason.NO_LIMIT)
    return limit


def _outlet_of(request: web.Request) -> dict[str, str]:
    """Return the site and the outlet that a page's address names."""
    return {name: request.match_info[name] for name in ("seller", "place")}
