"""The pages on which visitors link an id to their prepaid card, and see what their ids spend.

An *id* names an RFID card, or a car that identifies itself. A *sealed* value is one that the
browser cannot change.
"""

from collections import Counter
from contextlib import suppress
from datetime import UTC, datetime
from typing import NamedTuple

import msgspec
from aiohttp import web

from ledger_core import InputError
from ledger_core.units import US_PER_DAY, US_PER_S
from tangleway.kiosk.cards.prepaid import PrepaidCards
from tangleway.kiosk.errors import ReservationDeclinedError
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.offers.quotes import FORM_US, ShownPrice
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.rfid.linked_ids import LinkedId, LinkedIds
from tangleway.kiosk.sales.saved_sales import SALES_KEPT_US
from tangleway.kiosk.web.forms import OldFormError, Seal
from tangleway.kiosk.web.layout import PageLayout, page_address
from tangleway.kiosk.web.phones import Phones, phone_of

REQUEST_REFRESH_S = 2
"""The interval at which a page reloads itself while its visitor shows the id. [s]"""


class LinkForm(msgspec.Struct, frozen=True):
    """The content of the form that links an id."""

    read_us: int
    """When the id was read. [µs since the Unix epoch]"""


class ChangeLinkForm(msgspec.Struct, frozen=True):
    """The content of the buttons that renew or remove a link."""

    card: str
    id_hash: str
    until_us: int
    """When the buttons expire. [µs since the Unix epoch]"""


class ShownLink(NamedTuple):
    """A link, as its payer sees it. Amounts are base units."""

    is_car: bool | None
    daily_limit: int
    spent_today: int
    spent: int
    """What it has spent in the last `days` days."""
    days: int
    expires: datetime
    has_expired: bool
    has_other_payers: bool
    seal: str
    """A sealed `ChangeLinkForm`."""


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
            web.post("/links", self._change_link),
        ]

    async def begin_request(self, request: web.Request, shown: ShownPrice) -> None:
        """Wait for an id at an outlet, for the prepaid card on the visitor's phone.

        Raises:
            ReservationDeclinedError: The phone has no card with money, or the form no daily limit.
        """
        if not (card := self._card_on(request)):
            raise ReservationDeclinedError(Reason.LINK_NEEDS_CODE)
        if not await self._cards.balance(card):
            is_reserved = self._kiosk.sales.reserved_by(card) > 0
            reason = Reason.MONEY_RESERVED if is_reserved else Reason.LINK_NEEDS_MONEY
            raise ReservationDeclinedError(reason)

        limit = 0
        typed = str((await request.post()).get("limit", ""))
        with suppress(InputError):  # Phones offer a comma in many languages.
            limit = self._kiosk.currency.parse(typed.replace(",", "."))
        if not limit:
            raise ReservationDeclinedError(Reason.NO_LIMIT)
        self._ids.request_link(card, seller=shown.seller, place=shown.place, daily_limit=limit)

    async def _show_request(self, request: web.Request) -> web.Response:
        """Ask for the id, or ask whether it is the visitor's."""
        outlet = _outlet_of(request)
        now_us = self._kiosk.now_us()
        link = self._ids.request_of(self._card_on(request), **outlet)
        if link is None:
            return self._layout.render(request, "link", link=None, address=page_address(request))

        return self._layout.render(
            request,
            "link",
            refresh_s=REQUEST_REFRESH_S,
            left_s=(link.until_us - now_us) // US_PER_S,
            read_s=(now_us - link.read_us) // US_PER_S,
            seal=self._seal.close(LinkForm(link.read_us), phone_of(request)),
            link=link,
            place=link.place,
            address=page_address(request),
        )

    async def _confirm(self, request: web.Request) -> web.Response:
        """Link the id that was read, unless the visitor says that it is somebody else's."""
        fields = await request.post()
        outlet = _outlet_of(request)
        card = self._card_on(request)
        form = self._seal.open(str(fields.get("seal", "")), phone_of(request), LinkForm)
        link = self._ids.request_of(card, **outlet)
        if fields.get("do") != "mine":
            self._ids.cancel(card, **outlet)
        elif link is not None and await self._ids.link(card, **outlet, read_us=form.read_us):
            text = self._linked_text(request, is_car=link.is_car)
            back = page_address(request)
            return self._layout.render(request, "message", text=text, back=back, is_retry=False)
        raise web.HTTPSeeOther(request.rel_url.raw_path.removesuffix("confirm") + "link")

    def _linked_text(self, request: web.Request, *, is_car: bool) -> str:
        """Return how a visitor pays with the id that has just been linked."""
        words = self._layout.wording(request)
        if is_car:  # It sends its id only when it is plugged in.
            return words.gettext(
                "It is linked. To charge now, pull out the cable and plug it in again."
            )
        return words.gettext("It is linked. From now on, hold up your card to start and to stop.")

    async def links_of(self, request: web.Request, card: str | None) -> list[ShownLink]:
        """Return the links of a prepaid card, for the template `links.html`."""
        links = {} if card is None else await self._ids.links_of(card)
        return [
            self._shown(ChangeLinkForm(card or "", id_hash, self._expiry_us()), each, request)
            for id_hash, each in links.items()
        ]

    def _shown(self, form: ChangeLinkForm, link: LinkedId, request: web.Request) -> ShownLink:
        now_us = self._kiosk.now_us()
        sales = self._kiosk.sales.spending_of(form.id_hash, form.card)
        days = SALES_KEPT_US // US_PER_DAY
        spent = Counter[int]()  # By the number of days since then.
        for each in sales:
            live = self._kiosk.live(each.number)
            so_far = 0 if live is None or live.progress is None else live.progress.cost
            spent[self._ids.days_ago(each)] += each.amount if live is None else so_far

        expires_us = link.until_us[form.card]
        return ShownLink(
            is_car=link.is_car,
            daily_limit=link.limits[form.card],
            spent_today=spent[0],
            spent=sum(amount for ago, amount in spent.items() if ago < days),
            days=days,
            expires=datetime.fromtimestamp(expires_us / US_PER_S, UTC),
            has_expired=expires_us <= now_us,
            has_other_payers=bool(set(link.valid_payers(now_us)) - {form.card}),
            seal=self._seal.close(form, phone_of(request)),
        )

    async def _change_link(self, request: web.Request) -> web.Response:
        """Renew or remove a link, as the button `renew` or `remove` asks."""
        fields = await request.post()
        sealed = str(fields.get("renew") or fields.get("remove", ""))
        form = self._seal.open(sealed, phone_of(request), ChangeLinkForm)
        if self._kiosk.now_us() > form.until_us:
            raise OldFormError(Reason.OLD_SCAN)

        if fields.get("renew"):
            await self._ids.renew(form.card, form.id_hash)
        else:
            await self._ids.unlink(form.card, only=form.id_hash)
        links = await self.links_of(request, form.card)
        return self._layout.render(request, "link_list", links=links)

    def _expiry_us(self) -> int:
        return self._kiosk.now_us() + FORM_US

    def _card_on(self, request: web.Request) -> str:
        """Return the prepaid card that a phone can spend from; empty if there is none."""
        known = self._phones.unlimited_card_cookie(request)
        return "" if known is None else known.card


def _outlet_of(request: web.Request) -> dict[str, str]:
    """Return the site and the outlet that a page's address names."""
    return {name: request.match_info[name] for name in ("seller", "place")}
