"""Random scenarios: visitors tap through charging, parking, tolls and links on the kiosk's pages.

They tap twice, reload, go back, change phones, and try cards that are low, blocked or closed, while
the site restarts and staff refund. A visitor uses only what a page offers, and must get through.
Each page is compared with the journal (`page_judge.py`), and each promised sum with the final bill.
"""

import asyncio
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
from tangleway.kiosk.web import link_pages, sale_pages
from tangleway.kiosk.web.card_payments import CardPayments
from tangleway.kiosk.web.link_states import LinkState
from tangleway.runtime import Telemetry, end_tasks
from tests.support.kiosk.memory_browser import Page
from tests.support.kiosk.page_judge import (
    CENT,
    Books,
    Sight,
    card_in,
    cents_in,
    false_claims,
)
from tests.support.kiosk.stored_sales import saved_sales
from tests.support.kiosk.visited_town import OUTLETS, TOLLS, VisitedTown, visited_town
from tests.support.shares import slow_after

PATIENCE = 60
"""How many pages a visitor reads for one step, before that counts as a dead end."""

HOUR_CENTS = 1_200

LATE_CENTS = 10
"""What a charge or a stay can cost between a page and the tap on its button, and in rounding."""

OVER = {"paid", "nothing-paid", "toll-paid"}


class Day:
    """The town of one seed, with the judge's notes."""

    def __init__(self, town: VisitedTown, seed: int) -> None:
        self.town, self.chance = town, random.Random(seed)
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
                    await town.restart(off_s=chance.choice((0, 3, 20)), with_sellers=is_whole_site)
                else:
                    await town.refund(seller, chance.randint(1, 30))

    async def check_bills(self) -> None:
        books = await self.books()
        for number, sale in books.sales.items():
            paid = sale["paid"] // CENT
            assert paid >= self.at_least.get(number, 0), f"a running cost was above {paid} cents"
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

    async def _tap(self, button: str, **typed: str) -> None:
        """Tap a button; an impatient visitor taps twice, reloads, or goes back to tap again."""
        phone, chance = self._phone, self._chance
        request = phone.filled(button, **typed)
        code = self._typed = request[1].get("code", "")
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
        for _ in range(PATIENCE):
            if self._number and self._number != before:
                return
            found = self.page.form_with(button)
            assert found is not None, "dead end: the form is gone"
            form, _ = found
            (label,) = (each for each in form.buttons if each.startswith(button))
            limits = cents_in("{}", label) or cents_in("you pay: at most {}", self.page.panel)
            shares = [each for each in form.buttons if re.match("Pay with both|Add it", each)]
            if shares and self._chance.random() < 0.8:
                (moved,) = cents_in("can add {}", self.page.panel)
                self._day.agreed[self._cards[self._typed]] += moved
                await self._tap(shares[0])
            elif "code" in form.inputs:
                assert codes, "dead end: a card with enough money is refused"
                remembers = "remember" in form.inputs and self._chance.random() < 0.4
                ticks = {"remember": "on"} if remembers else {}
                await self._tap(button, code=codes.pop(0), **ticks)
            else:
                await self._tap(button)
            if self._number and self._number != before:
                for cents in limits:
                    self._day.promise(self._number, cents)
        raise AssertionError("dead end: the form refuses every card")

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
        addresses = [row.address for row in self.page.rows if row.address.count("/") == 3]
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
            await self._wait_for({"charging"} | OVER)
            await town.clock.sleep(chance.uniform(5, 60))
            number = self._number
            if chance.random() < 0.4:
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

    async def _park(self) -> None:
        town, chance = self._town, self._chance
        await self._open("/at/square")
        await self._pay("Park for", HOUR_CENTS)
        came_s = town.clock.story_s() - 10
        await self._wait_for({"parked", "due", "exit-free", "nothing-paid"})
        if self.page.state == "nothing-paid":  # A restart has cut the entry short.
            return
        await town.clock.sleep(chance.uniform(10, 120))
        if chance.random() < 0.4:
            await self._find_on_other_phone("/exit/square", "Show my parking")
        else:
            await self._open("/exit/square")

        for _ in range(PATIENCE):
            await self._wait_for({"parked", "due", "exit-free"} | OVER)
            parked_cents = (town.clock.story_s() - came_s) * HOUR_CENTS / 3_600
            shown = sum(self.page.sums.get(each, 0) for each in ("cost", "due", "paid")) // CENT
            assert shown <= parked_cents + LATE_CENTS, "false: more than the time costs"
            if self.page.state in OVER:
                return
            if self.page.state == "parked":
                await self._tap("I am at the exit")
                assert self.page.state != "parked", "false: the tap seems to have failed"
            elif self.page.state == "exit-free":
                await self._tap("Open the exit")
            else:
                await self._pay_at_the_exit()
        raise AssertionError("dead end: the car is locked in")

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
        if kind in self.page.links:
            await self._open(self.page.links[kind])
        known = set((await self._day.books()).sales)
        await self._pay("Pay the toll", TOLLS[kind])
        await self._wait_for(OVER)

        sales = (await self._day.books()).sales
        own = (sales[it] for it in sales.keys() - known if sales[it]["payer"] in self._hashes)
        paid = [each["paid"] // CENT for each in own if each["paid"]]
        assert paid == [TOLLS[kind]] * (self.page.state == "toll-paid"), "false: another toll"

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

        await self._open("/card")
        buttons = [
            each for each in ("Keep it", "Remove it", "Remove all") if self.page.form_with(each)
        ]
        if buttons and chance.random() < 0.6:
            await self._tap(button := chance.choice(buttons))
            if button != "Keep it":
                await self._tap("Yes, remove")
                assert self.page.state == "links-removed", "false: the removal has failed"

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


async def play(folder: Path, seed: int) -> Day:
    fee_cents = random.Random(seed).choice((0, 50))
    sellers = ("mill", "square", "gate")
    async with visited_town(folder, *sellers, fee_cents=fee_cents, hour_cents=HOUR_CENTS) as town:
        day = Day(town, seed)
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
    """Publish no telemetry, and do a thread's work at once, so that a seed repeats its run."""

    async def call(work: Callable[..., object], *arguments: object) -> object:
        return work(*arguments)

    monkeypatch.setattr(asyncio, "to_thread", call)
    monkeypatch.setattr(Telemetry, "publish", lambda *_, **__: None)


@pytest.mark.seeds(*slow_after(3, (0, 1, 16, 18)))
async def test_no_page_is_false_and_each_has_a_way_on(
    seed: int, tmp_path: Path, record_property
) -> None:
    day = await play(tmp_path, seed)
    record_property("outcome", "right")
    record_property("states", dict(day.states))


def list_wrong_prices(patch: pytest.MonkeyPatch) -> None:
    usual = queries._purchase
    patch.setattr(queries, "_purchase", lambda *parts: usual(*parts)._replace(paid=CENT))


def inflate_running_costs(patch: pytest.MonkeyPatch) -> None:
    usual = sale_pages.cost_now
    patch.setattr(sale_pages, "cost_now", lambda *live, **more: usual(*live, **more) + 40 * CENT)


def deny_links(patch: pytest.MonkeyPatch) -> None:
    usual = link_pages.link_state

    def state(*arguments: object, **more: object) -> tuple[LinkState, str]:
        found = usual(*arguments, **more)
        return (LinkState.EXPIRED, "") if found[0] is LinkState.LINKED else found

    patch.setattr(link_pages, "link_state", state)


def refuse_all_cards(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(CardPayments, "_price_min", lambda *_, **__: 10**12)


@pytest.mark.parametrize(
    ("plant", "verdict"),
    [
        (list_wrong_prices, "has its price"),
        (inflate_running_costs, "more than the time costs|a running cost was above"),
        (deny_links, "nothing was linked"),
        (refuse_all_cards, "dead end"),
    ],
)
async def test_judge_notices_a_planted_error(
    plant, verdict: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    plant(monkeypatch)
    with pytest.raises(AssertionError, match=verdict):
        await play(tmp_path, 1)
