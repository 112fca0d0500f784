"""A summary of a run for its operator: three sentences, and the sellers' earnings."""

from collections import Counter

from ledger_core import TOKEN, currency_in_use
from scenarios.checks.data_worth import data_worth
from scenarios.checks.result import SessionRow, earnings, incomes, sold_energy
from scenarios.reporting.picture import Picture
from scenarios.reporting.words import safe
from tangleway.dashboard.headless import count
from tangleway.negotiation import SERVICES

# Cost of a card payment for a small shop: a share of the amount [%], and a fixed fee in the
# currency; typical of public price lists in Europe.
CARD_PERCENT = 1.5
CARD_FIXED = 0.25

NO_LOSS_CHECK = "supply_conserved"
"""Name of the check that no tokens were lost."""


def sentences(picture: Picture) -> str:
    """Return a summary in three sentences of HTML."""
    rows = [session.row for session in picture.sessions if session.row.paid]
    sold = sold_energy(session.row for session in picture.sessions)
    sold_text = f"<p>{safe(sold)}. That is not deducted from any bill.</p>" if sold else ""
    buyers = {row.buyer for row in rows}
    sellers = {row.seller for row in rows}
    bought = Counter(row.service for row in rows)
    purchases = ", ".join(
        count(bought[service], about.noun) for service, about in SERVICES.items() if bought[service]
    )
    if not rows:
        return sold_text or "<p>Nobody bought anything.</p>"

    paid = sum(currency_in_use().round(row.paid) for row in rows) / TOKEN
    arrival_text = (
        "all of it arrived, without fees or intermediaries"
        if any(finding.ok for finding in picture.findings if finding.name == NO_LOSS_CHECK)
        else "the ledger does not add up"
    )

    faulted = sum(moment.kind != "alarm" for moment in picture.moments)
    faults_text = (
        f"{count(faulted, 'fault')} occurred meanwhile, planned or by accident"
        if faulted
        else "There were no faults"
    )
    money_text = "no money is missing" if picture.ok else "not everything was paid, see below"
    if picture.is_stopped:
        arrival_text = "nobody took a fee"
        money_text = "the run was stopped before its checks"
    buyers_text = count(len(buyers), "buyer" if bought["data"] or bought["capacity"] else "vehicle")
    return (
        f"<p>{buyers_text} made {count(len(rows), 'purchase')} at"
        f" {count(len(sellers), 'seller')}, without any person's help: {safe(purchases)}. That was"
        f" <b>{paid:,.2f} {currency_in_use().unit}</b>, and {arrival_text}."
        f" {faults_text}, and {money_text}.</p>"
        f"{sold_text}{_data_worth_text(rows)}"
    )


def privacy(picture: Picture) -> str:
    """Return a sentence on whether an observer with all available data could follow the cars."""
    sentences = [sentence.sentence for sentence in picture.linked]
    paragraphs = "".join(
        f"<p>{safe(sentence[:1].upper() + sentence[1:])}.</p>" for sentence in sentences
    )
    return f"<h2>Can somebody follow a car?</h2>{paragraphs}" if paragraphs else ""


def _data_worth_text(rows: list[SessionRow]) -> str:
    """Return a sentence on whether bought data was worth its price.

    It is empty unless cars with and without bought data have parked.
    """
    worth = data_worth(rows)
    if worth is None:
        return ""
    verdict = "was worth its price" if worth.is_worth_it else "was not worth its price"
    return (
        f"<p>{count(worth.cars, 'car')} bought data about free bays for {worth.spent / TOKEN:,.2f}"
        f" {currency_in_use().unit}. With it an hour of parking has cost"
        f" <b>{worth.with_data / TOKEN:,.2f}</b>, the"
        f" data included; without it {worth.without_data / TOKEN:,.2f}: it {verdict}.</p>"
    )


def earnings_table(picture: Picture) -> str:
    """Return the sellers' earnings, and what card payments of the same amounts would have cost."""
    rows = [session.row for session in picture.sessions]
    earned = earnings(rows)
    sold = Counter(name for name, _ in incomes(rows))
    if not earned:
        return ""

    lines = "".join(
        f'<tr><td>{safe(name)}</td><td class="number">{sold[name]:,}</td>'
        f'<td class="number">{amount / TOKEN:,.2f}</td><td class="number">0.00</td>'
        f'<td class="number">{_card_fees(sold[name], amount):,.2f}</td></tr>'
        for name, amount in earned.most_common()
    )
    fees = sum(_card_fees(sold[name], amount) for name, amount in earned.items())
    sums = (
        f'<tr class="sum"><td>all</td><td class="number">{sold.total():,}</td>'
        f'<td class="number">{earned.total() / TOKEN:,.2f}</td><td class="number">0.00</td>'
        f'<td class="number">{fees:,.2f}</td></tr>'
    )
    currency = currency_in_use()
    supposed = "" if currency else "a token were a euro, and "
    return (
        '<h2>Who earned what</h2><div class="wide" tabindex="0"><table><tr><th>seller</th>'
        f'<th class="number">sales</th><th class="number">{currency.unit}</th>'
        '<th class="number">fee</th>'
        f'<th class="number">fee by card *</th></tr>{lines}{sums}</table></div><p class="quiet">*'
        f" If {supposed}a card payment cost {CARD_PERCENT:g} % and {CARD_FIXED:.2f}"
        f" {currency.unit if currency else 'euros'}, as small shops in Europe often pay:"
        " an assumption, no offer.</p>"
    )


def _card_fees(sales: int, amount: int) -> float:
    """Return the cost of card payments for an amount, in whole cents. [tokens]"""
    return round(amount / TOKEN * CARD_PERCENT / 100 + sales * CARD_FIXED, 2)
