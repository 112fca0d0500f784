"""Random scenarios: visitors tap through charging, parking, tolls and links on the kiosk's pages.

They tap twice, reload, go back, change phones, and try cards that are low, blocked or closed, while
the site restarts and staff refund. They also pay by bank card or badge, choose "ready by", park for
hours at one of three tariffs, and tap on pages that are minutes old. A visitor uses only what a
page offers, and must get through. Each page is compared with the journal (`page_judge.py`) and the
car park's sign, and the sum on each tapped button with the final bill.
"""

import asyncio
import datetime as dt
import random
import re
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from pathlib import Path

import msgspec
import pytest

from tangleway.kiosk.desk import BlockCard, CloseCard, JoinCards, PayOutCard
from tangleway.kiosk.sales import queries
from tangleway.kiosk.sales.parked_cost import ParkedCost
from tangleway.kiosk.web import link_pages, sale_pages
from tangleway.kiosk.web.card_payments import CardPayments
from tangleway.kiosk.web.link_states import LinkState
from tangleway.runtime import Telemetry, end_tasks
from tests.support.kiosk.memory_browser import ORIGIN, Form, Page
from tests.support.kiosk.page_judge import (
    CENT,
    Books,
    Sight,
    card_in,
    cents_in,
    false_claims,
)
from tests.support.kiosk.parking_signs import HOUR_CENTS, SIGNS, ParkingSign
from tests.support.kiosk.stored_sales import saved_sales
from tests.support.kiosk.visited_town import OUTLETS, TOLLS, VisitedTown, visited_town
from tests.support.shares import slow_after
from tests.visits.virtual_time import HOUR, MINUTE, SkippingLoop, rarer

PATIENCE = 60
"""How many pages a visitor reads for one step, before that counts as a dead end."""

EVENING_US = 1_800_049_200 * 10**6
"""21:40 UTC, twenty minutes before the night price."""

ENTRY_S = 15
"""How far the time of an entry can be from the moment at which its visitor sees the sale."""

OUTAGE_S = 120
"""The most time of a stay that a restart of the car park makes free."""

LATE_CENTS = 10
"""What a charge or a stay can cost between a page and the tap on its button, and in rounding."""

OVER = {"paid", "nothing-paid", "toll-paid", "toll-refunded"}

ASKS_AGAIN = re.compile("More is due by now|This page was too old|cannot be ready in time")


class Day:
    """The town of one seed, with the judge's notes."""

    def __init__(self, town: VisitedTown, chance: random.Random, sign: ParkingSign) -> None:
        self.town, self.chance, self.sign = town, chance, sign
        self.outages = 0
        """How often the sellers were restarted."""
        self.leaving: dict[str, int] = {}
        """The sum on the last button that a parked car's visitor has tapped to leave. [cents]"""
        self.turn = asyncio.Lock()
        """Held during a request, so that no restart cuts it off."""
        self.free_outlets = list(OUTLETS)
        self.states = Counter[str]()
        self.at_least: dict[str, int] = {}
        """The highest running cost that a sale's page has shown. [cents]"""
        self.at_most: dict[str, int] = {}
        """The lowest limit that a button or a page has named for a sale. [cents]"""
        self.agreed = Counter[str]()
        """What each card's owner has agreed to move to another card. [cents]"""

    async def books(self) -> Books:
        journal = self.town.town.journals["kiosk"]
        return Books(await journal.notes("kiosk "), msgspec.to_builtins(saved_sales(journal)))

    def promise(self, number: str, cents: int) -> None:
        self.at_most[number] = min(cents, self.at_most.get(number, cents))

    async def disturb(self) -> None:
        """Restart the kiosk or the whole site now and then, and let staff refund."""
        town, chance = self.town, self.chance
        for _ in range(chance.randint(0, 5)):
            await town.clock.sleep(chance.uniform(10, 120))
            async with self.turn:
                seller = chance.choice([*town.shops, "", "", ""])
                if not seller:
                    is_whole_site = chance.random() < 0.5
                    self.outages += is_whole_site
                    await town.restart(off_s=chance.choice((0, 3, 20)), with_sellers=is_whole_site)
                else:
                    await town.refund(seller, chance.randint(1, 30))

    async def check_bills(self) -> None:
        books = await self.books()
        for number, sale in books.sales.items():
            paid = sale["paid"] // CENT
            # A restart ends a parking sale at its last bill, and the way out pays the rest.
            is_cut = sale.get("is_ended_by_restart") or (self.outages and "stay" in sale)
            at_least = 0 if is_cut else self.at_least.get(number, 0)
            if sale.get("gap") and sale["evidence"].get("tried_us"):
                # A second phone's scan has made the gap doubtful: the site gives the rest away.
                at_least = min(at_least, sale["gap"]["cost"] // CENT)
            assert paid >= at_least, f"a running cost was above {paid} cents"
            if sale.get("left_us") or sale.get("exit_paid_us"):
                self.promise(number, self.leaving.get(number, paid))
            assert paid <= self.at_most.get(number, paid), f"{paid} cents are more than promised"
        for card, details in books.cards.items():
            given = -sum(min(0, each["amount"]) for each in details.get("transfers", ()))
            assert given // CENT <= self.agreed[card], "money has moved without a question"


class Visitor:
    """A driver with two phones and some cards, of which the last one pays for anything."""

    def __init__(self, day: Day, name: str) -> None:
        self._day, self._town, self._chance, self._name = day, day.town, day.chance, name
        self._phone, self._other_phone = day.town.phone(), day.town.phone()
        self._cards: dict[str, str] = {}
        """The hash of each card, by its code."""
        self._rich = self._typed = self._meant = self._badge = ""
        self._log: list[str] = []
        self._shown_s = 0.0
        """When the phone has loaded its page."""

    @property
    def page(self) -> Page:
        return self._phone.page

    async def spend_the_day(self) -> None:
        chance = self._chance
        self._rich = await self._new_card(20_000)
        errands = (self._charge, self._park, self._pay_toll, self._link, self._lose_card)
        try:
            for errand in chance.choices(errands, (3, 3, 3, 2, 1), k=3):
                await self._town.clock.sleep(chance.uniform(0, 20))
                await errand()
            await self._read_accounts()
        except AssertionError as error:
            error.add_note("\n".join([f"{self._name} has seen:", *self._log[-6:]]))
            raise

    # Single steps. Each page is judged.

    async def _see(self, request: Callable[[], Awaitable[str]], *, typed: str = "") -> None:
        day, phone = self._day, self._phone
        async with day.turn:
            before = await day.books()
            await request()
            after = await day.books()
        page = phone.page
        self._shown_s = self._town.clock.story_s()
        self._log.append(f"{page.address[:40]} [{page.state}] {page.text}")
        day.states[page.state] += 1

        is_about_card = "seal=" in page.address or page.address.startswith("/links")
        card = self._meant if is_about_card else card_in(phone.cookies)
        sight = Sight(page, card, self._cards.get(typed, card), self._badge)
        wrong = false_claims(sight, before, after)
        assert not wrong, f"false: {', '.join(wrong)}"
        if "cost" in page.sums:
            cents = page.sums["cost"] // CENT
            day.at_least[self._number] = max(cents, day.at_least.get(self._number, 0))
        if "at-most" in page.sums and page.state != "due":
            day.promise(self._number, page.sums["at-most"] // CENT)

    @property
    def _number(self) -> str:
        """The number of the sale whose page the phone shows; empty on other pages."""
        found = re.match("/sale/([^/?]+)", self.page.address)
        return found[1] if found else ""

    async def _open(self, address: str) -> None:
        await self._see(lambda: self._phone.open(address))

    async def _scan_card(self, code: str) -> None:
        self._meant = self._cards[code]
        await self._open(f"/card/{code}")

    async def _tap(self, button: str, *, pays_with: str = "", **typed: str) -> None:
        """Tap a button; an impatient visitor taps twice, reloads, or goes back to tap again.

        `pays_with` is the code of the card that the button uses although it was not typed.
        """
        phone, chance = self._phone, self._chance
        request = phone.filled(button, **typed)
        self._typed = request[1].get("code", "")
        code = self._typed or pays_with
        tap = phone.tap_twice if chance.random() < 0.25 else phone.tap
        await self._see(lambda: tap(button, **typed), typed=code)
        habit = chance.choice(("reload", "back", "", "", ""))
        if habit == "reload":
            await self._see(phone.reload, typed=code)
        elif habit == "back":
            await self._town.clock.sleep(chance.uniform(0, 3))
            await self._see(lambda: phone.open(*request), typed=code)

    async def _wait_for(self, states: set[str]) -> None:
        """Let the page update itself until it has one of some states."""
        for _ in range(PATIENCE):
            if self.page.state in states:
                return
            assert self.page.reloads, f"dead end: the page stands still before {states}"
            await self._town.clock.sleep(self._chance.choice((1, 2, 5)))
            await self._open(self.page.address)
        raise AssertionError(f"dead end: no state of {states}")

    async def _new_card(self, cents: int) -> str:
        code = await self._town.card(cents)
        self._cards[code] = await self._town.cards.find(code)
        return code

    async def _bad_cards(self, price_cents: int) -> list[str]:
        """Return some new cards that cannot pay a price alone."""
        codes = []
        for _ in range(self._chance.choice((0, 0, 1, 2, 3))):
            async with self._day.turn:
                code = await self._new_card(max(1, int(price_cents * self._chance.uniform(0.3, 1))))
                spoil = self._chance.choice((BlockCard, CloseCard, PayOutCard, None, None, None))
                if spoil is not None:
                    await self._town.staff(spoil(card=code))
            codes.append(code)
        return codes

    async def _pay(self, button: str, price_cents: int) -> None:
        """Try cards on a form until one pays, or two together, and the sale's page appears."""
        codes = [*await self._bad_cards(price_cents), self._rich]
        before = self._number
        by_bank = self.page.form_with("Pay by card") and self._chance.random() < 0.5
        button = "Pay by card" if by_bank else button
        await self._hesitate()
        for _ in range(PATIENCE):
            found = self.page.form_with(button)
            assert found is not None, "dead end: the form is gone"
            label = await self._fill_in(found[0], button, codes)
            if self._number and self._number != before:
                (cents,) = cents_in("{}", label)
                self._day.promise(self._number, cents)
                return
        raise AssertionError("dead end: the form refuses every card")

    async def _fill_in(self, form: Form, button: str, codes: list[str]) -> str:
        """Send a form that pays, with the next of some codes; return the tapped button's text."""
        chance = self._chance
        typed = {}
        if "ready_by" in form.inputs and chance.random() < 0.7:
            typed = {
                "ready_by": chance.choice(("23:00", "07:00")),
                "kwh": chance.choice(("", "10")),
            }
            self._day.states["ready by"] += 1
        shares = [each for each in form.buttons if re.match("Pay with both|Add it", each)]
        if button == "Pay by card":
            await self._pay_at_the_bank(**typed)
        elif shares and chance.random() < 0.8:
            (moved,) = cents_in("can add {}", self.page.panel)
            self._day.agreed[self._cards[self._typed]] += moved
            (held,) = cents_in("Your first card holds {}", self.page.panel)
            balances = (await self._day.books()).balances
            firsts = (code for code, card in self._cards.items() if balances.get(card) == held)
            await self._tap(button := shares[0], pays_with=next(firsts, ""))
        elif "code" in form.inputs:
            assert codes, "dead end: a card with enough money is refused"
            if "remember" in form.inputs and chance.random() < 0.4:
                typed["remember"] = "on"
            if "ready_by" in typed:
                form = await self._estimate(code=codes[0], **typed)
            await self._tap(button, code=codes[0], **typed)
            if not ASKS_AGAIN.search(self.page.panel):
                del codes[0]
        else:
            await self._tap(button, **typed)
        return next(each for each in form.buttons if each.startswith(button))

    async def _estimate(self, **typed: str) -> Form:
        """Ask when a typed card would start; return the new form, whose button names its money."""
        form, _ = self.page.form_with("Charge for")
        request = form.action, form.fields | typed | {"estimate": ""}
        await self._see(lambda: self._phone.open(*request), typed=typed["code"])
        for cents in cents_in("That card holds {}", self.page.panel):
            assert cents_in("Charge for up to {}", self.page.panel) == [min(cents, 8_000)]
        return self.page.form_with("Charge for")[0]

    async def _pay_at_the_bank(self, **typed: str) -> None:
        stripe = self._town.stripe
        await self._see(lambda: self._phone.tap("Pay by card", **typed))
        if not self.page.onward:
            return
        session = stripe.sessions[self.page.onward.rpartition("/")[2]]
        await self._town.clock.sleep(self._chance.uniform(5, 90))
        stripe.authorise(session)
        self._day.states["by bank card"] += 1
        await self._open(session.order["success_url"].removeprefix(ORIGIN))
        for _ in range(PATIENCE):
            if self._number:
                return
            assert self.page.reloads, "dead end: a bank payment leads to no sale"
            await self._town.clock.sleep(2)
            await self._open(self.page.address)

    async def _hesitate(self) -> None:
        """Now and then, leave the page as it is for some minutes before the next tap."""
        if self._chance.random() < 0.35:
            await self._town.clock.sleep(self._chance.choice((50, 170, 170, 400, 25 * MINUTE)))
            self._day.states["old page"] += 1

    async def _find_on_other_phone(self, address: str, button: str) -> None:
        """Go on with the second phone, which may have to ask for the card that has paid."""
        payer = (await self._day.books()).sales[self._number]["payer"]
        (code,) = (code for code, card in self._cards.items() if card == payer)
        self._phone, self._other_phone = self._other_phone, self._phone
        await self._open(address)
        if self.page.form_with(button):
            await self._tap(button, code=code)

    async def _read_documents(self) -> None:
        """Open some of the receipts and credit notes that the page lists."""
        listed = (row.address for row in self.page.rows)
        addresses = [each for each in listed if each.endswith(("/receipt", "/credit-note"))]
        for address in self._chance.sample(addresses, min(2, len(addresses))):
            await self._open(address)
            await self._wait_for({"receipt"})

    # Errands.

    @asynccontextmanager
    async def _outlet(self) -> AsyncIterator[str]:
        while not self._day.free_outlets:
            await self._town.clock.sleep(5)
        outlet = self._day.free_outlets.pop()
        yield outlet
        await self._town.plug(outlet, is_in=False)
        await self._town.clock.sleep(5)
        self._day.free_outlets.append(outlet)

    async def _charge(self) -> None:
        town, chance = self._town, self._chance
        async with self._outlet() as outlet:
            address = f"/at/mill/{outlet}"
            if is_plugged := chance.random() < 0.5:
                await town.plug(outlet)
                await town.clock.sleep(3)
            await self._open(address)
            await self._pay("Charge for", chance.choice((30, 90)))
            if not is_plugged:
                await self._wait_for({"plug-in"} | OVER)
                await town.plug(outlet)
            await self._wait_for({"charging", "waits-for-price"} | OVER)
            if self.page.state == "waits-for-price":
                await self._end_the_wait()
            await town.clock.sleep(chance.uniform(5, 60))
            number = self._number
            if chance.random() < 0.4 and await self._is_by_prepaid_card():
                await self._find_on_other_phone(address, "Show the charge")
            if self._number != number:  # The card has run out meanwhile.
                assert (await self._day.books()).sales[number]["stage"] != "buying"
            await self._open(f"/sale/{number}")

            if self.page.form_with("Stop") and chance.random() < 0.7:
                if self.page.state == "charging":
                    self._day.promise(number, self.page.sums["cost"] // CENT + LATE_CENTS)
                await self._tap("Stop")
                assert not self.page.form_with("Stop"), "false: Stop seems to have failed"
            else:
                await town.plug(outlet, is_in=False)
            await self._wait_for(OVER)

    async def _end_the_wait(self) -> None:
        """Tap "Charge now", or come back when the page has said that the car starts."""
        if self._chance.random() < 0.5:
            await self._tap("Charge now")
        else:
            await self._town.clock.sleep(max(0, self._seconds_until("Starts at about")) + MINUTE)
            await self._open(self.page.address)
        await self._wait_for({"charging"} | OVER)

    def _seconds_until(self, label: str) -> float | None:
        """Return how far the page's time of day after a label is from now; None without one."""
        if (found := re.search(rf"{label} (\d\d):(\d\d)", self.page.panel)) is None:
            return None
        now = dt.datetime.fromtimestamp(self._town.clock.now_us() / 1e6).astimezone()
        shown = now.replace(hour=int(found[1]), minute=int(found[2]), second=0, microsecond=0)
        return ((shown - now).total_seconds() + 12 * HOUR) % (24 * HOUR) - 12 * HOUR

    async def _is_by_prepaid_card(self) -> bool:
        return (await self._day.books()).sales[self._number]["payer"] in self._hashes

    async def _park(self) -> None:
        town, chance = self._town, self._chance
        await self._open("/at/square")
        await self._pay("Park for", HOUR_CENTS)
        came_s = town.clock.story_s()
        await self._wait_for({"parked", "due", "exit-free", "nothing-paid"})
        if self.page.state == "nothing-paid":  # A restart has cut the entry short.
            return
        stays_s = chance.choice((120, 120, 400, 400, 400, 3 * HOUR)) * chance.uniform(0.4, 1)
        self._day.states["hours"] += stays_s > HOUR
        await town.clock.sleep(stays_s)
        if chance.random() < 0.4 and await self._is_by_prepaid_card():
            await self._find_on_other_phone("/exit/square", "Show my parking")
        else:
            await self._open("/exit/square")

        for _ in range(PATIENCE):
            await self._wait_for({"parked", "due", "exit-free"} | OVER)
            self._compare_with_the_sign(self._shown_s - came_s)
            if self.page.state in OVER:
                return
            if self.page.state == "parked":
                await self._end_the_stay(came_s)
            elif self.page.state == "exit-free":
                await self._hesitate()
                await self._tap("Open the exit")
            else:
                await self._pay_at_the_exit()
        raise AssertionError("dead end: the car is locked in")

    def _compare_with_the_sign(self, stayed_s: float) -> None:
        """Judge the sums and the times on the page of a parked car."""
        page, price = self.page, self._day.sign.price
        free_s = ENTRY_S + OUTAGE_S * self._day.outages
        shown = sum(page.sums.get(each, 0) for each in ("cost", "due", "paid")) // CENT
        assert shown <= price(stayed_s + ENTRY_S) + 2, "false: more than the time costs"
        if page.state in OVER:
            return
        assert shown >= price(max(1, stayed_s - free_s)) - 2, "false: less than the time costs"
        entered_s = self._seconds_until("Entered")
        assert -MINUTE - ENTRY_S < entered_s + stayed_s < ENTRY_S, "false: the time of the entry"
        if (in_s := self._seconds_until("From")) is not None and self._day.sign.has_steps:
            (later,) = cents_in(r"From \S+ {}", page.panel)
            later += page.sums.get("paid", 0) // CENT
            lengths_s = range(round(stayed_s + in_s - free_s), round(stayed_s + in_s + 80))
            assert {shown, later} <= {price(each) for each in lengths_s}, "false: the next step"

    async def _end_the_stay(self, came_s: float) -> None:
        number, shown_s = self._number, self._shown_s
        (cents,) = cents_in("I am at the exit[^€]*? {}", self.page.panel)
        await self._hesitate()
        tapped_s = self._town.clock.story_s()
        await self._tap("I am at the exit")
        if "More is due by now" not in self.page.panel:
            self._day.leaving[number] = cents
            assert self.page.state != "parked", "false: the tap seems to have failed"
        elif self.page.state == "parked":
            assert self._day.sign.price(tapped_s - came_s + ENTRY_S) > cents, "false: more is due"
            assert self._day.sign.has_steps or tapped_s > shown_s + 3 * MINUTE, "it has not held"

    async def _pay_at_the_exit(self) -> None:
        """In some cases, the card has too little left by now."""
        due = self.page.sums["due"] // CENT
        card = card_in(self._phone.cookies)
        codes = [code for code, each in self._cards.items() if each == card and code != self._rich]
        if codes and (spare := await self._town.cents_on(codes[0]) - due // 2) > 0:
            async with self._day.turn:
                await self._town.staff(PayOutCard(card=codes[0], amount=spare * CENT))
        await self._pay("Pay and open the exit", due)

    async def _pay_toll(self) -> None:
        kind = self._chance.choice(list(TOLLS))
        await self._open("/at/gate")
        await self._open(self.page.links[f"{kind} {TOLLS[kind] / 100:.2f} €"])
        known = set((await self._day.books()).sales)
        await self._pay("Pay the toll", TOLLS[kind])
        await self._wait_for(OVER)

        sales = (await self._day.books()).sales
        own = (
            sales[it]
            for it in sales.keys() - known
            if it == self._number or sales[it]["payer"] in self._hashes
        )
        paid = [each["paid"] // CENT for each in own if each["paid"]]
        assert paid == [TOLLS[kind]] * self.page.state.startswith("toll-"), "false: another toll"

    @property
    def _hashes(self) -> set[str]:
        return set(self._cards.values())

    async def _link(self) -> None:
        town, chance = self._town, self._chance
        badge = f"{chance.getrandbits(56):014X}"
        await self._scan_card(self._rich)
        await self._tap("Use it on this phone", **chance.choice(({}, {"remember": "on"})))
        async with self._outlet() as outlet:
            await self._open(f"/at/mill/{outlet}")
            if chance.random() < 0.3:
                await self._tap("Link a card", limit="1,000")
                assert "This sum is unclear" in self.page.panel
            self._badge = town.ids.hash_of(badge)[:4].upper()
            await self._tap("Link a card", limit="12,5")
            async with self._day.turn:
                await town.hold_up(badge, outlet)
            await self._open(self.page.address)
            if self.page.state == "link-asking":  # Otherwise a restart has ended the request.
                assert "up to 12.50 € a day" in self.page.panel
                await self._tap(chance.choice(("Yes", "Yes", "Yes", "No")))
            if self.page.state == "link-linked":
                await self._charge_with_badge(badge, outlet)

        await self._open("/card")
        buttons = [
            each for each in ("Keep it", "Remove it", "Remove all") if self.page.form_with(each)
        ]
        if buttons and chance.random() < 0.6:
            await self._tap(button := chance.choice(buttons))
            if button != "Keep it":
                await self._tap("Yes, remove")
                assert self.page.state == "links-removed", "false: the removal has failed"

    async def _charge_with_badge(self, badge: str, outlet: str) -> None:
        """Start with the badge, and follow the charge on the phone that has its prepaid card."""
        town = self._town
        await town.clock.sleep(MINUTE)
        async with self._day.turn:
            await town.plug(outlet)
            await town.clock.sleep(3)
            await town.hold_up(badge, outlet)
        await town.clock.sleep(self._chance.uniform(5, 60))
        await self._open(f"/at/mill/{outlet}")
        sales = (await self._day.books()).sales.values()
        (sale,) = (each for each in sales if each.get("id_hash") == town.ids.hash_of(badge))
        self._day.promise(sale["number"], 1_250)
        self._day.states["by badge"] += 1
        if not self._number:  # A restart of the site has ended it.
            assert sale["stage"] != "buying", "dead end: the phone does not find its badge's charge"
            return
        await self._wait_for({"charging"} | OVER)
        await town.plug(outlet, is_in=False)
        await self._wait_for(OVER)

    async def _lose_card(self) -> None:
        """Staff block the card, and move what it has to a new one. A phone may still know it."""
        async with self._day.turn:
            lost, self._rich = self._rich, await self._new_card(100)
            await self._town.staff(BlockCard(card=lost))
            await self._town.staff(JoinCards(card=lost, into=self._rich))
        await self._scan_card(lost)

    async def _read_accounts(self) -> None:
        await self._open("/")
        await self._read_documents()
        self._phone = self._town.phone()
        for code in self._cards:
            await self._scan_card(code)
        await self._open("/card")
        self._meant = self._cards[self._rich]
        await self._tap("Show", code=self._rich)
        await self._read_documents()


def play(folder: Path, seed: int) -> Day:
    with asyncio.Runner(loop_factory=SkippingLoop) as runner, rarer(WATCH_S=5.0):
        return runner.run(_play(folder, random.Random(seed)))


async def _play(folder: Path, chance: random.Random) -> Day:
    sign = chance.choice(SIGNS)
    plan = {
        "fee_cents": chance.choice((0, 50)),
        "parking": sign.tariff,
        "has_night_price": chance.random() < 0.5,
        "has_bank": chance.random() < 0.5,
    }
    async with visited_town(folder, "mill", "square", "gate", began_us=EVENING_US, **plan) as town:
        day = Day(town, chance, sign)
        names = ("anna", "ben", "carl")
        work = [day.disturb(), *(Visitor(day, name).spend_the_day() for name in names)]
        tasks = [asyncio.create_task(each) for each in work]
        try:
            await asyncio.gather(*tasks)
        finally:
            await end_tasks(*tasks)
        await day.check_bills()
    return day


@pytest.fixture(autouse=True)
def less_routine_work(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Telemetry, "publish", lambda *_, **__: None)


@pytest.mark.seeds(
    *slow_after(1, (0, 882_197, 882_062, 1, 16, 18, 882_012, 882_017, 882_025, 882_092, 882_310))
)
def test_no_page_is_false_and_each_has_a_way_on(seed: int, tmp_path: Path, record_property) -> None:
    day = play(tmp_path, seed)
    record_property("outcome", "right")
    record_property("states", dict(day.states))


def list_wrong_prices(patch: pytest.MonkeyPatch) -> None:
    usual = queries._purchase
    patch.setattr(queries, "_purchase", lambda *parts: usual(*parts)._replace(paid=CENT))


def inflate_running_costs(patch: pytest.MonkeyPatch) -> None:
    usual = sale_pages.cost_now
    patch.setattr(sale_pages, "cost_now", lambda *live, **more: usual(*live, **more) + 40 * CENT)


def take_more_than_named(patch: pytest.MonkeyPatch) -> None:
    async def end_at_any_price(parked: ParkedCost, *_: object) -> bool:
        parked._live.stop()
        return True

    patch.setattr(ParkedCost, "end_within", end_at_any_price)


def deny_links(patch: pytest.MonkeyPatch) -> None:
    usual = link_pages.link_state

    def state(*arguments: object, **more: object) -> tuple[LinkState, str]:
        found = usual(*arguments, **more)
        return (LinkState.EXPIRED, "") if found[0] is LinkState.LINKED else found

    patch.setattr(link_pages, "link_state", state)


def refuse_all_cards(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(CardPayments, "_price_min", lambda *_, **__: 10**12)


@pytest.mark.parametrize(
    ("plant", "seed", "verdict"),
    [
        (list_wrong_prices, 1, "has its price"),
        (inflate_running_costs, 1, "more than the time costs|a running cost was above"),
        (take_more_than_named, 4, "more than promised"),
        (deny_links, 0, "nothing was linked"),
        (refuse_all_cards, 1, "dead end"),
    ],
)
def test_judge_notices_a_planted_error(
    plant, seed: int, verdict: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    plant(monkeypatch)
    with pytest.raises(AssertionError, match=verdict):
        play(tmp_path, seed)
