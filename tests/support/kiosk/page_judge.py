"""Compares what a kiosk's page says with the kiosk's journal, using none of the kiosk's code.

The journal is read as plain JSON, and the page as the English text that a visitor sees. A sale goes
on while a page is made, so a claim is false only if it is false both before and after the request.
"""

import json
import re
from base64 import urlsafe_b64decode
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from tests.support.kiosk.memory_browser import Page

CENT = 10_000
SUM = r"(-?[\d,]+\.\d\d) €"

FOR_AGENTS = re.compile(r"\b(seller|tokens?|base units?|order more|voucher|dialogue)\b")

RUNNING = {"charging", "paused", "plug-in", "parked", "entering", "stopping", "leaving"}
"""Some states of a sale's page that claim that the sale goes on."""

UPDATED = RUNNING | {"due", "exit-free", "exit-paid", "toll-paid", "paid"}
"""Some states that can change while the visitor does nothing."""

PAYS = "Pay |Park for|Charge for|I am at the exit|It is my car"
"""The beginnings of the buttons that pay."""


def cents_in(pattern: str, text: str) -> list[int]:
    """Return the sums in a text at the places where a pattern has `{}`."""
    found = re.findall(pattern.format(SUM), text)
    return [int(re.sub("[,.]", "", each)) for each in found]


def card_in(cookies: dict[str, str]) -> str:
    """Return the card that a phone's cookie names, behind the 32 bytes of its seal."""
    sealed = cookies.get("card", "").strip('"')
    return json.loads(urlsafe_b64decode(sealed)[32:])["card"] if sealed else ""


def visit_of(sale: dict) -> str:
    is_entry = sale["quote"]["service"] == "park" and sale["dialogue"]
    return sale["quote"]["stay"] or (sale["dialogue"] if is_entry else sale["number"])


class Books:
    """A kiosk's journal at one moment. Its sums are returned in cents."""

    def __init__(self, notes: dict[str, bytes], sales: list[dict]) -> None:
        def named(prefix: str) -> dict[str, Any]:
            own = (name for name in notes if name.startswith(prefix))
            return {name.removeprefix(prefix): json.loads(notes[name]) for name in own}

        self.sales = {each["number"]: each for each in sales}
        self.cards = named("kiosk card details/")
        self.links = named("kiosk id/")
        self.balances = {card: each // CENT for card, each in named("kiosk card/").items()}
        self._reservations = named("kiosk reservation/")

    def family(self, card: str) -> set[str]:
        """Return a card with all that were joined to it."""
        joined = (key for key, each in self.cards.items() if each.get("joined_to") == card)
        return {card}.union(*map(self.family, joined))

    def holds(self, cards: set[str]) -> list[int]:
        held = (each for each in self._reservations.values() if each["fate"] == "open")
        return sorted(it["amount"] // CENT for it in held if it["card"] in cards and it["amount"])

    def parts(self, number: str) -> list[dict]:
        """Return all sales of the same charge, stay or toll as a sale."""
        visit = visit_of(self.sales[number]) if number in self.sales else None
        return [each for each in self.sales.values() if visit_of(each) == visit]

    def total(self, number: str, field: str = "paid") -> int:
        return sum(it[field] for it in self.parts(number) if it["stage"] == "ended") // CENT

    def is_over(self, number: str) -> bool:
        return all(it["stage"] == "ended" and not it.get("is_inside") for it in self.parts(number))

    def link_codes(self, card: str) -> set[str]:
        return {key[:4].upper() for key, each in self.links.items() if card in each["payers"]}


@dataclass(frozen=True)
class Sight:
    """A page, and what its visitor means by its words."""

    page: Page
    card: str
    """The card that "your card" is: the one on the phone, or the one whose page this is."""
    typed: str
    """The card that the visitor has just typed or scanned; otherwise the same."""
    badge: str = ""
    """The code of the badge that the visitor has shown for a link."""


def false_claims(sight: Sight, before: Books, after: Books) -> list[str]:
    """Return what is wrong with a page."""
    earlier = set(_false_claims(sight, before))
    return [each for each in _false_claims(sight, after) if each in earlier]


def _false_claims(sight: Sight, books: Books) -> Iterator[str]:
    page = sight.page
    checks = (_page_claims, _card_claims, _sale_claims, _list_claims, _link_claims)
    for check in checks:
        for claim, is_true in check(sight, books):
            if not is_true:
                yield f"{claim} (state {page.state})"


Claims = Iterator[tuple[str, object]]


def _page_claims(sight: Sight, _: Books) -> Claims:
    page = sight.page
    yield "the page works", page.status < 500
    yield "it has no words for an agent", not FOR_AGENTS.search(page.panel)
    buttons = [text for form in page.forms for text in form.buttons if "Forget" not in text]
    sends_to_a_code = re.search("[Ss]can the code", page.panel)
    yield "it has a way on", page.reloads or buttons or page.links or sends_to_a_code
    for text in buttons:
        if re.match(PAYS, text):
            yield f"the button {text!r} names its sum", cents_in("{}", text)
    if page.address.startswith("/sale/") and page.state in UPDATED:
        yield "it updates itself", page.updates
    for name, amount in page.sums.items():
        yield (
            f"its text has the sum {name}",
            (amount + CENT // 2) // CENT in cents_in("{}", page.panel),
        )


def _card_claims(sight: Sight, books: Books) -> Claims:
    text, card, typed = sight.page.panel, sight.card, sight.typed
    for cents in cents_in("Your card holds {}", text):
        yield "the balance", cents == books.balances.get(card)
    for cents in cents_in("That card holds {}", text):
        yield "the refused card's balance", cents == books.balances.get(typed)
    if moved := cents_in("This one can add {}", text):
        rest = cents_in("and then keeps {}", text)
        yield "the second card's share", moved[0] + rest[0] == books.balances.get(typed)

    held = sorted(cents_in("A further {} is on hold", text))
    if sight.page.state.startswith("card-") and sight.page.state != "card-joined":
        yield "all money on hold is shown", held == books.holds(books.family(card))
    elif held:
        yield "the money on hold", held in (books.holds({card}), books.holds({typed}))

    if sight.page.state.startswith("card-"):
        yield "the card is named", f"Prepaid card # {card[:8]}" in text
        lines = re.findall(f"<td>[+]?{SUM}</td>", sight.page.html.replace("\N{NBSP}", " "))
        *changes, balance = [int(re.sub("[,.]", "", each)) for each in lines] or [0]
        yield "the account adds up", sum(changes) == balance == books.balances[card]
        # No card is older than 90 days, but a sale that is being paid is between two lines.
        is_paying = any(each["stage"] in {"reserving", "paying"} for each in books.sales.values())
        is_explained = "Carried forward" not in text or sight.page.state == "card-joined"
        yield "the account has no unexplained rest", is_explained or is_paying

    details = books.cards.get(typed, {})
    is_empty = not (books.balances.get(typed) or books.holds({typed}))
    refusals = {
        "This card is blocked": details.get("state") == "blocked",
        "This card is closed": details.get("state") == "closed",
        "have moved to another card": details.get("joined_to"),
        "This card holds nothing": is_empty,
        "is reserved for a running purchase: end": books.holds({typed}),
    }
    if not sight.page.address.startswith("/sale/"):
        for sentence, is_true in refusals.items():
            if sentence in text:
                yield sentence, is_true


def _sale_claims(sight: Sight, books: Books) -> Claims:
    page = sight.page
    found = re.match(r"/sale/([^/?]+)(/receipt|/credit-note)?", page.address)
    if found is None or page.state in {"refused", "message"}:
        return
    number = found[1]
    yield "the sale exists", number in books.sales
    if number not in books.sales:
        return

    sale, paid = books.sales[number], books.total(number)
    if found[2]:
        due = paid if found[2] == "/receipt" else books.total(number, "refunded")
        yield "the document's total", abs(sum(cents_in(r"Total {}", page.panel))) == due
        return

    is_ended = sale["stage"] == "ended"
    if page.state in RUNNING:
        yield "the sale goes on", not is_ended
    if page.state in {"paid", "toll-paid"}:
        yield "it is paid", is_ended and paid > 0
        yield "the price", cents_in("{}", page.panel)[0] == paid
    if page.state in {"toll-paid", "toll-refunded"}:
        is_refunded = books.total(number, "refunded") == paid
        yield "the toll's refund", is_refunded == (page.state == "toll-refunded")
    if page.state in {"nothing-paid", "left-for-free"}:
        yield "nothing was paid", is_ended and not paid
    if "Nothing is due" in page.panel:
        yield "the car has left", books.is_over(number)
    if "Your car is still inside" in page.panel:
        yield "the car is inside", not books.is_over(number)
    for cents in cents_in("Already paid: {}", page.panel):
        yield "what is already paid", cents == paid
    if is_ended:
        refunded = sum(cents_in("You got {} back", page.panel))
        yield "the refund", refunded == books.total(number, "refunded")


def _list_claims(sight: Sight, books: Books) -> Claims:
    listed = set()
    rows = sight.page.rows
    for index, row in enumerate(rows):
        if "You got" in row.text:
            continue
        number = row.address.split("/")[2]
        yield f"row {index} is a sale", number in books.sales
        if number not in books.sales:
            continue
        listed.add(visit_of(books.sales[number]))
        if row.address.endswith("/receipt"):
            yield f"row {index} is over", books.is_over(number)
            yield f"row {index} has its price", cents_in("· {}", row.text) == [books.total(number)]
        else:
            yield f"row {index} goes on", not books.is_over(number)
        following = "".join(each.text for each in rows[index + 1 : index + 2])
        refunded = sum(cents_in("^You got {} back", following))
        yield f"row {index} has its refund", refunded == books.total(number, "refunded")

    if sight.page.state.startswith("card-") and sight.page.state != "card-joined":
        family = books.family(sight.card)
        own = [each for each in books.sales.values() if each["payer"] in family]
        yield "the account is complete", {visit_of(it) for it in own if it["paid"]} <= listed
        yield "the account is the card's own", listed <= set(map(visit_of, own))


def _link_claims(sight: Sight, books: Books) -> Claims:
    page = sight.page
    linked = books.link_codes(sight.card)
    shown = {form.link_code for form in page.forms if form.link_code}
    yield "the links exist", shown <= linked
    if page.state.startswith("card-") or page.state in {"links-listed", "links-removed"}:
        yield "all links are shown", shown == linked
    if "It is linked" in page.panel:
        yield "it is linked", sight.badge in linked
    if "Nothing was linked" in page.panel:
        yield "nothing was linked", sight.badge not in linked
    if "are unlinked" in page.panel:
        yield "all are unlinked", not linked
    for codes in re.findall(r"Removed: (.*?)\.", page.panel):
        yield "it is removed", not linked & set(codes.split(", "))
