"""Starts a member's charge without a tap, when a cable is in at the member's own outlet.

The site reports its unsold cables for as long as they are in, so an outage only delays the start.
Each cable is bought once: a charge that was stopped stays stopped.
"""

import asyncio
import secrets
from contextlib import suppress

from msgspec.structs import replace

from ledger_core import RefusedError
from ledger_core.units import US_PER_S
from tangleway.alerts.staff_link import UnsoldCables
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.members.member_file import MemberFile, outlets_named
from tangleway.kiosk.sales.saved_sales import MEMBER_PAYER, OWN_OUTLET_ID, PLUG_SLACK_US

NUMBER_SIZE = 16
"""The length of a sale's number, so that nobody can guess it. [random bytes]"""


class OwnOutlets:
    """The outlets that belong to members."""

    def __init__(self, kiosk: Kiosk, members: MemberFile) -> None:
        self._kiosk = kiosk
        self._members = members
        self.outlets_by_site: dict[str, tuple[str, ...]] = {}
        self._buying = asyncio.Lock()

    async def buy_for(self, cables: UnsoldCables) -> None:
        """Begin a charge for each new cable at a member's outlet.

        Raises:
            UnavailableError: The site does not answer.
        """
        if not self._kiosk.sells_at(cables.seller):
            return
        self.outlets_by_site[cables.seller] = cables.outlets
        now_us = self._kiosk.now_us()
        async with self._buying:
            for name, member in self._members.content().own_outlets.items():
                match outlets_named(name, self.outlets_by_site):
                    case [(cables.seller, outlet)] if outlet in cables.plugged_s:
                        since_us = now_us - cables.plugged_s[outlet] * US_PER_S
                        await self._buy(member, cables.seller, outlet, since_us=since_us)

    async def _buy(self, member: str, seller: str, outlet: str, *, since_us: int) -> None:
        kiosk = self._kiosk
        payer = MEMBER_PAYER + member
        earlier = kiosk.sales.for_cable(seller, outlet, since_us=since_us)
        if any(each.dialogue or each.payer == payer for each in earlier):
            return
        if kiosk.sales.has_ended_marked(payer, seller, outlet, since_us=since_us):
            return  # The cable only looks new because of that sale's gap.
        with suppress(RefusedError):  # It is not for sale now; the site reports it again.
            price = await kiosk.quote(seller, outlet, has_cable=True)
            if price.plugged_us is None or kiosk.sales_at(seller, outlet):
                return
            await kiosk.begin(
                secrets.token_urlsafe(NUMBER_SIZE),
                payer,
                replace(price, by_cable=True, is_binding=False),
                cable_window_us=(kiosk.now_us(), kiosk.now_us() + PLUG_SLACK_US),
                id_hash=OWN_OUTLET_ID + price.outlet,
            )
