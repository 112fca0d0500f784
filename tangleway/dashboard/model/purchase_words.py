"""A purchase and the Tangle's entries in plain words, for a scenario's first screen and page."""

from dataclasses import dataclass
from typing import NamedTuple

from ledger_core import currency_in_use
from tangleway.dashboard.model.amounts import count, exact, money_in_sentence
from tangleway.negotiation import Service, describe


@dataclass(frozen=True, slots=True, kw_only=True)
class PurchaseFacts:
    """What is known about a purchase at one moment. Money is in base units."""

    service: str
    price: int | None
    asked: int | None = None
    """The seller's first price."""
    fee: int = 0
    """What is due once, at the start."""
    held: int = 0
    vouched: int = 0
    parts: int = 0
    """The number of vouchers."""
    paid: int = 0
    is_over: bool = False
    failure: str = ""
    """Why the purchase has not ended well."""


class PurchaseStep(NamedTuple):
    name: str
    text: str
    brief: str
    """The same for a narrow space."""
    entered: str = ""
    """The amount in both texts that is also an entry of the Tangle."""


def purchase_steps(facts: PurchaseFacts) -> list[PurchaseStep]:
    """Return the four steps of a purchase, including those still to come."""
    buyer = "car" if facts.service in {Service.CHARGE, Service.PARK, Service.TOLL} else "buyer"
    if describe(facts.service).paid_at_once:
        steps = [_agree(facts), *_pay_at_once(facts, buyer)]
    else:
        steps = [_agree(facts), _hold(facts, buyer), _deliver(facts, buyer), _settle(facts, buyer)]
    if facts.failure:
        steps[-1] = PurchaseStep("End", f"It ends early: {facts.failure}", facts.failure)
    return steps


def entry_words(kind: str, *, payer: str, payee: str, amount: int) -> tuple[str, str, str]:
    """Return the label of a Tangle's entry: who acts, what they do, and a second line."""
    money = money_in_sentence(amount)
    match kind:
        case "transfer" if payer == "treasury":
            return payee, f"gets {money}", "for its wallet"
        case "transfer" | "settle":
            return payer, f"pays {money}", f"to {payee}" if payee else "from its hold"
        case "hold":
            return payer, f"holds {money}", f"for {payee}"
        case "release" | "reclaim":
            return payer, "ends a hold", "nothing is paid"
        case "genesis":
            return "First", "transaction", "creates the money"
    return payer, "stores", kind


def _agree(facts: PurchaseFacts) -> PurchaseStep:
    service = describe(facts.service)
    seller = f"The {service.seller_name}"
    if facts.price is None:
        return PurchaseStep("Agree", f"{seller} names its price.", "on a price")
    price = f"{_price(facts.price)} {service.price_unit}".strip()
    if facts.fee:
        price += f" + {money_in_sentence(facts.fee)} to start"
    if facts.asked is None or facts.asked == facts.price:
        return PurchaseStep("Agree", f"{seller}'s price is {price}.", price)
    text = f"{seller} asks {_price(facts.asked)}. They agree on {price}."
    return PurchaseStep("Agree", text, f"{price}, instead of {exact(facts.asked)}")


def _hold(facts: PurchaseFacts, buyer: str) -> PurchaseStep:
    held = money_in_sentence(facts.held) if facts.held else "money"
    text = f"The {buyer} sets {held} aside on the Tangle, as a deposit."
    return PurchaseStep("Hold", text, f"{held} set aside on the Tangle", held if facts.held else "")


def _deliver(facts: PurchaseFacts, buyer: str) -> PurchaseStep:
    name = facts.service.title() if buyer == "car" else "Use"
    if not facts.vouched:
        return PurchaseStep(name, f"The {buyer} signs for each small part.", "signs for each part")
    signed = money_in_sentence(facts.vouched)
    parts = f", in {count(facts.parts, 'small part')}" if facts.parts else ""
    return PurchaseStep(
        name, f"The {buyer} has signed for {signed}{parts}.", f"signed for {signed}"
    )


def _settle(facts: PurchaseFacts, buyer: str) -> PurchaseStep:
    if not facts.paid and facts.is_over:
        return PurchaseStep("Settle", "Nothing is due. The deposit goes back.", "nothing is due")
    if not facts.paid:
        text = f"One transaction pays all parts. The rest goes back to the {buyer}."
        return PurchaseStep("Settle", text, "one payment for all; the rest goes back")

    paid = money_in_sentence(facts.paid)
    rounded = currency_in_use().round
    rest = rounded(facts.held) - rounded(facts.paid)
    if rest <= 0:
        return PurchaseStep("Settle", f"One transaction pays {paid}.", f"{paid} paid", paid)
    back = money_in_sentence(rest)
    text = f"One transaction pays {paid}. The {buyer} gets {back} back."
    return PurchaseStep("Settle", text, f"{paid} paid; {back} back", paid)


def _pay_at_once(facts: PurchaseFacts, buyer: str) -> list[PurchaseStep]:
    paid = money_in_sentence(facts.paid) if facts.paid else ""
    text = f"The {buyer} pays {paid or 'it'}, with one transaction on the Tangle."
    name, deed = ("Pass", "drives on") if buyer == "car" else ("Get", "gets the item")
    return [
        PurchaseStep("Pay", text, f"{paid or 'one transaction'} on the Tangle", paid),
        PurchaseStep(name, f"The {buyer} {deed}.", f"the {buyer} {deed}"),
        PurchaseStep("Prove", "A receipt proves the payment to anybody.", "with a receipt"),
    ]


def _price(price: int) -> str:
    currency = currency_in_use()
    return f"{exact(price)} {currency.unit}" if currency else exact(price)
