"""A visitor at a charging site: plugs in, pays, and leaves with a charged car.

If something does not work, for example because a process is down, visitors try again, like real
people.

A visitor pays in one of four ways (`PaysWith`). With the *phone*, it orders on the kiosk's page of
the outlet. With an RFID *card* or a *car id*, it first links that id to its prepaid card, and then
presents the id; if no sale follows, it orders by phone. With a *charge request*, the car's own
agent buys, and the visitor only publishes the car's state.
"""

import asyncio
import re
from dataclasses import dataclass, field
from pathlib import Path

import msgspec

from ledger_core import TOKEN, UnavailableError, parse_amount
from ledger_core.units import US_PER_S
from scenarios.schema.visits import (
    ROUNDING_WH,
    PaysWith,
    PlannedVisit,
    VisitorsSettings,
    VisitResult,
)
from tangleway.kiosk import DeskAnswer, NewCard
from tangleway.kiosk.scenario.emulated_station import EmulatedStation
from tangleway.kiosk.scenario.phone import PageForm, Phone, PhonePage
from tangleway.negotiation import verify_session_receipt
from tangleway.runtime import PublishLink, Runtime, ask_agent
from vehicle_agent import BatteryModel

CARD_MONEY = 10 * TOKEN
"""The balance of a new prepaid card. [base units]"""

LOOK_S = 1.0
"""How often visitors look at their phone and at the outlet. [real s]"""

CABLE_S = 3.0
"""How long it takes a visitor to put a cable away, or to take it out again. [real s]"""

DESK_S = 10.0
"""How long the kiosk may take to make a card. [real s]"""

AGAIN_S = 15.0
"""How long visitors wait for power before they present their card or car again. [real s]"""

DAILY_LIMIT = "5"
"""Daily spending limit of an RFID card or a car. [tokens]"""

CHARGED_PERCENT = 80
"""The state of charge that drivers want."""

BALANCE = re.compile(r"Your card holds ([\d.]+) ")
"""The balance on the page of a prepaid card."""

REPLUG = "plug it in again"
"""Text with which a page asks the visitor to plug in again, because the site may mistake the car
for an earlier one."""

PAID = re.compile("Receipt|Nothing was paid")
"""Text that the page of a sale shows once the sale has ended."""

PROOF = re.compile("Signed proof")
"""Text that the page of a receipt shows once its proof has arrived."""

# Parts of the addresses of a sale, of a receipt, and of the form of a linked card or car.
SALE = "/sale/"
RECEIPT = "/receipt"
LINKS = "/links"


@dataclass(frozen=True, slots=True)
class Forecourt:
    """The connections of a charging site's visitors, and the lock with which they take turns."""

    settings: VisitorsSettings
    runtime: Runtime
    """The clock, and the policy for receipts."""
    station: EmulatedStation
    link: PublishLink
    """The connection to the broker, on which cars publish their data."""
    arriving: asyncio.Lock = field(default_factory=asyncio.Lock)
    """A lock that each visitor holds until its car charges, because a card reader cannot tell two
    unpaid cars apart."""


class Visitor:
    """A visitor at a charging site, who plugs in, pays, and leaves.

    Args:
        visit: The visitor's plan.
        forecourt: The site.
    """

    def __init__(self, visit: PlannedVisit, forecourt: Forecourt) -> None:
        settings = forecourt.settings
        runtime = forecourt.runtime
        self._visit = visit
        self._settings = settings
        self._clock = runtime.clock
        self._policy = runtime.proofs.policy
        self._station = forecourt.station
        self._link = forecourt.link
        self._arriving = forecourt.arriving
        self._phone = Phone(settings.page)
        self._outlet_page = f"/at/{settings.site}/{visit.outlet}"
        self._card_page = ""
        self._id = f"{runtime.random.getrandbits(48):012X}"
        self._sales: set[str] = set()
        self._replugged_for: set[str] = set()
        self._last_sale = ""
        self._taps = 0
        """Number of attempts to start a sale, with the id or by phone."""
        self._meter_start_wh = 0
        self._meter_wh = 0
        self._waiting_since_us = 0
        self._longest_wait_us = 0
        self._id_presented_us = 0

    async def come(self) -> VisitResult:
        """Charge, pay and leave."""
        visit = self._visit
        began_us = self._clock.now_us()
        if visit.pays_with is not PaysWith.CHARGE_REQUEST:
            self._card_page = await self._buy_card()
        self._meter_start_wh, _ = await self._station.meter(visit.outlet)
        self._meter_wh = self._meter_start_wh

        async with self._arriving:
            if visit.pays_with in {PaysWith.CARD, PaysWith.CAR_ID}:
                await self._link_id()
            self._plug_in()
            self._waiting_since_us = self._clock.now_us()
            while self._meter_wh == self._meter_start_wh:
                await self._continue_purchase()

        while not await self._continue_purchase():
            pass
        await self._unplug()

        receipts = [await self._fetch_receipt_amount(sale) for sale in sorted(self._sales)]
        return VisitResult(
            who=visit.who,
            pays_with=visit.pays_with,
            outlet=str(visit.outlet),
            began_us=began_us,
            ended_us=self._clock.now_us(),
            wanted_wh=visit.energy_wh,
            energy_wh=self._meter_wh - self._meter_start_wh,
            taps=self._taps,
            receipts=tuple(filter(None, receipts)),
            spent=CARD_MONEY - await self._read_balance() if self._card_page else 0,
            waited_s=round(self._longest_wait_us / US_PER_S, 1),
        )

    # --- at the outlet

    def _plug_in(self) -> None:
        """Plug in the car, which takes no more than it still needs."""
        left_wh = self._meter_start_wh + self._visit.energy_wh - self._meter_wh
        self._station.type("plug", self._visit.outlet, self._settings.power_w, left_wh)
        self._publish_car_state(is_plugged=True, is_charging=False)

    async def _unplug(self) -> None:
        """Unplug the car, and put the cable away."""
        self._station.type("unplug", self._visit.outlet)
        self._publish_car_state(is_plugged=False, is_charging=False)
        await self._clock.sleep(CABLE_S)

    async def _present_id(self) -> None:
        """Hold the card to the reader, or plug in a car that identifies itself."""
        if self._visit.pays_with is PaysWith.CAR_ID:
            await self._unplug()
            self._plug_in()
            self._station.type("tap", self._visit.outlet, f"VID:{self._id}")
        else:
            self._station.type("tap", self._visit.outlet, self._id)
        self._id_presented_us = self._clock.now_us()

    async def _follow_charging(self) -> bool:
        """Read the outlet's meter, publish the car's state, and return whether the car is full.

        This also records the visitor's longest wait for power.
        """
        self._meter_wh, power_w = await self._station.meter(self._visit.outlet)
        is_full = self._meter_wh >= self._meter_start_wh + self._visit.energy_wh - ROUNDING_WH
        now_us = self._clock.now_us()
        if not is_full:
            self._longest_wait_us = max(self._longest_wait_us, now_us - self._waiting_since_us)
        if power_w or is_full:
            self._waiting_since_us = now_us
        self._publish_car_state(is_plugged=True, is_charging=power_w > 0)
        return is_full

    def _publish_car_state(self, *, is_plugged: bool, is_charging: bool) -> None:
        """Publish the data of a car with a charge request, as evcc does."""
        if self._visit.pays_with is not PaysWith.CHARGE_REQUEST:
            return
        loadpoint = f"evcc/loadpoints/{self._visit.outlet}"
        left_wh = self._meter_start_wh + self._visit.energy_wh - self._meter_wh
        percent = CHARGED_PERCENT - 100 * left_wh / BatteryModel().capacity_wh
        values = {"connected": is_plugged, "charging": is_charging, "vehicleSoc": percent}
        for key, value in values.items():
            self._link.retain(f"{loadpoint}/{key}", msgspec.json.encode(value))
        self._link.retain(f"{loadpoint}/vehicleName", self._visit.who.encode())
        now_s = self._clock.now_us() // US_PER_S
        self._link.retain("evcc/updated", str(now_s).encode())

    # --- with the phone

    async def _buy_card(self) -> str:
        """Buy a prepaid card, and return the address of its page."""
        # A scenario may have more visitors than its kiosk has money for; they spend little of it.
        question = msgspec.json.encode(NewCard(amount=CARD_MONEY, may_be_uncovered=True))
        desk = Path(self._settings.desk)
        code = ""
        while not code:
            try:
                answer = await asyncio.to_thread(ask_agent, desk, question, within_s=DESK_S)
                code = msgspec.json.decode(answer, type=DeskAnswer).code
            except UnavailableError:
                await self._clock.sleep(LOOK_S)
        return f"/card/{code}"

    async def _link_id(self) -> None:
        """Link the RFID card, or the car, to the prepaid card."""
        self._plug_in()
        answer = PhonePage("")
        while True:
            page = await self._handle_outlet_page()
            if any(form.action.endswith(LINKS) for form in page.forms):
                self._id_presented_us = 0  # The first order need not wait.
                return

            question = await self._phone.open(answer.address) if answer.address else answer
            is_due = self._clock.now_us() > self._id_presented_us + AGAIN_S * US_PER_S
            if form := question.form(button="mine"):
                await self._phone.send(question, form, do="mine")
            elif is_due and (form := page.form(name="limit")):
                answer = await self._phone.send(page, form, limit=DAILY_LIMIT)
                await self._present_id()
            await self._clock.sleep(LOOK_S)

    async def _continue_purchase(self) -> bool:
        """Check the outlet and the phone's page, and take the next step of the purchase.

        Returns:
            Whether the car can leave.
        """
        await self._clock.sleep(LOOK_S)
        is_full = await self._follow_charging()
        if self._visit.pays_with is PaysWith.CHARGE_REQUEST:
            return is_full

        page = await self._handle_outlet_page()
        order = page.form(name="seal")
        if SALE in page.address:
            self._sales.add(page.address)
            await self._control_charge(page, is_full=is_full)
        elif order is None or is_full:  # The outlet offers a new order once the last sale is over.
            return is_full and order is not None
        elif self._clock.now_us() > self._id_presented_us + AGAIN_S * US_PER_S:
            self._taps += 1
            if self._taps == 1 and self._visit.pays_with is not PaysWith.PHONE:
                await self._present_id()
            else:  # An impatient finger taps twice.
                await asyncio.gather(*(self._order(page, order) for _ in range(2)))

        return False

    async def _handle_outlet_page(self) -> PhonePage:
        """Open the outlet's page, and do what it asks for."""
        page = await self._phone.open(self._outlet_page)
        last = await self._phone.open(self._last_sale) if self._last_sale else page
        asking = {each.address for each in (page, last) if REPLUG in each.text}
        if sales := {each for each in asking if SALE in each} - self._replugged_for:
            self._replugged_for |= sales  # The page needs some seconds to notice it.
            await self._unplug()
            self._plug_in()
        elif page.form(name="code") is not None:
            card = await self._wait_for_text(self._card_page, BALANCE)
            await self._phone.send(card, card.forms[0])
            page = await self._phone.open(self._outlet_page)
        return page

    async def _order(self, page: PhonePage, order: PageForm) -> None:
        """Order a charge; if no answer comes, send the same form again."""
        while not (sale := await self._phone.send(page, order)).address:
            await self._clock.sleep(LOOK_S)
        if SALE in sale.address:
            self._sales.add(sale.address)
            self._last_sale = sale.address

    async def _control_charge(self, page: PhonePage, *, is_full: bool) -> None:
        """End the charge when the car is full."""
        if is_full and self._visit.pays_with is not PaysWith.PHONE:
            await self._unplug()
        elif is_full and (stop := page.form(button="stop")):
            await self._phone.send(page, stop, do="stop")

    async def _wait_for_text(self, address: str, text: re.Pattern[str]) -> PhonePage:
        """Reload a page until it shows a text."""
        while not text.search((page := await self._phone.open(address)).text):
            await self._clock.sleep(LOOK_S)
        return page

    async def _fetch_receipt_amount(self, sale: str) -> int:
        """Return the amount of a sale's receipt, 0 if nothing was paid. [base units]"""
        page = await self._wait_for_text(sale, PAID)
        if not (links := [link for link in page.links if link.endswith(RECEIPT)]):
            return 0

        await self._wait_for_text(links[0], PROOF)
        while not (receipt := await self._phone.open(f"{links[0]}.json")).content:
            await self._clock.sleep(LOOK_S)
        return verify_session_receipt(receipt.content.encode(), self._policy).bill.total

    async def _read_balance(self) -> int:
        """Return the balance of the prepaid card. [base units]"""
        found = BALANCE.search((await self._wait_for_text(self._card_page, BALANCE)).text)
        assert found is not None, "the page shows it"
        return parse_amount(found[1])
