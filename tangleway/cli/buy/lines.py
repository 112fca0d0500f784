"""The output of `tangleway buy`: sellers, offers, progress and results."""

import datetime as dt
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from ledger_core import currency_in_use, format_cost, format_price
from ledger_core.units import S_PER_MINUTE, US_PER_DAY, US_PER_S, WH_PER_KWH, ceil_div
from tangleway.basics.quantity_text import exact_duration, kw_text
from tangleway.basics.text_table import table_lines
from tangleway.buying import (
    KEY_DIGITS,
    SOLD_BY,
    PricedOffer,
    PurchaseProgress,
    PurchaseResult,
    price_lines,
)
from tangleway.negotiation import SERVICES, Service
from tangleway.negotiation.exposure import has_advance
from tangleway.runtime import Advert

PRICES_IN_LINE = 4
"""How many of the coming prices share a line: an hour, if they change each quarter."""

PLACE_WORDS = {Service.CHARGE: "outlet", Service.PARK: "bay", Service.TOLL: "gate"}
"""The word for a place, by service."""


def seller_facts(advert: Advert) -> dict[str, Any]:
    """Return a seller's advertised facts as JSON values."""
    return {
        "name": advert.agent,
        "key": advert.public_key.hex(),
        "service": str(SOLD_BY[advert.role]),
        "prices": _prices(advert),
        "position_m": advert.position_m,
    }


def seller_lines(sellers: Sequence[Advert]) -> list[str]:
    """Return a line for each seller.

    If sellers have the same name, their lines also show the start of their keys.
    """
    if not sellers:
        return ["No sellers are online."]
    names = [advert.agent for advert in sellers]
    rows: list[tuple[str, ...]] = [("seller", "sells", "prices")]
    for advert in sellers:
        is_only = names.count(advert.agent) == 1
        name = advert.agent if is_only else f"{advert.agent}@{advert.public_key.hex()[:KEY_DIGITS]}"
        prices = ", ".join(f"{price} ({kind})" for kind, price in _prices(advert).items())
        sold = SERVICES[SOLD_BY[advert.role]].goods
        rows.append((name, sold, prices or "are in its offer"))
    return table_lines(rows, numbers=frozenset())


def _prices(advert: Advert) -> dict[str, str]:
    prices = advert.details.get("prices")
    known = prices if isinstance(prices, dict) else {}
    return {str(kind): str(text) for kind, text in known.items()}


def place_of(seller: str, service: Service, place: str) -> str:
    """Return a place as text, such as `mill, outlet 2`."""
    if service is Service.TOLL:
        return seller
    if service is Service.ITEM:
        return f"{seller}, {place}"
    word = PLACE_WORDS[service]
    return f"{seller}, {place if place.startswith(word) else f'{word} {place}'}"


def offer_line(offer: PricedOffer) -> str:
    """Return an offer as a sentence."""
    terms = offer.terms
    place = place_of(offer.deal.memory.partner_name, terms.service, terms.place)
    if not terms.service.on_hold:
        return f"{place}: {format_cost(terms.limits.amount_max)}."
    about = "up to" if offer.is_limited_by_money else "about"
    tariff = terms.tariff.at(offer.asked_at_us)
    prices = ", ".join(price_lines(tariff))
    if tariff.minimum and has_advance(terms):
        prices = ", ".join(price_lines(replace(tariff, minimum=0)))
        prices += f", {format_cost(tariff.minimum)} in advance (what you do not use comes back)"
    advice = {Service.CHARGE: " Plug in now.", Service.PARK: " Drive in; Ctrl+C lets you out."}
    if offer.plugged_in_s is not None:
        advice = {}
    elif offer.is_from_inside:
        advice = {Service.PARK: " Ctrl+C lets you out."}
    total = f"{about} {format_cost(offer.expected)}."
    return f"{place}: {prices}, {total}{advice.get(terms.service, '')}"


def offer_lines(offer: PricedOffer) -> list[str]:
    """Return an offer, and the prices of the coming day if they change."""
    prices = offer.terms.tariff.kwh_prices(offer.asked_at_us, offer.asked_at_us + US_PER_DAY)
    if len(prices) == 1:
        return [offer_line(offer)]
    currency = currency_in_use()
    cells = [f"  {_time(at_us)} {currency.price_digits(price):8}" for at_us, price in prices]
    rows = (cells[at : at + PRICES_IN_LINE] for at in range(0, len(cells), PRICES_IN_LINE))
    heading = f"Each kWh costs the price of its time, in {currency.unit}:"
    return [heading, *("".join(row).rstrip() for row in rows), offer_line(offer)]


def _time(at_us: int) -> str:
    return f"{dt.datetime.fromtimestamp(at_us // US_PER_S, dt.UTC).astimezone():%H:%M}"


def progress_line(progress: PurchaseProgress, service: Service) -> str:
    """Return the progress of a purchase as text."""
    cost = f"{format_amount_short(progress.cost)} {currency_in_use().unit}"
    if service is Service.PARK:
        return f"  {duration(progress.time_s)}   {cost}"
    energy = f"{progress.energy_wh / WH_PER_KWH:.1f} kWh"
    if progress.waits_for_turn:
        return f"  {energy}   {cost}   waiting for its turn: the site has too little power for all"
    if progress.obstacle:
        return f"  {energy}   {cost}   waiting: {progress.obstacle}"
    if progress.waits_until_us:
        return f"  {energy}   {cost}   starts at about {_time(progress.waits_until_us)}"
    left = "" if progress.left_s is None else f"   {duration(progress.left_s)} left"
    return f"  {energy}   {cost}   {kw_text(progress.power_w)} kW{left}"


def result_lines(result: PurchaseResult, receipt: Path | None) -> list[str]:
    """Return the result of a purchase: what was delivered, why it ended, and its cost."""
    service = Service(result.service)
    place = place_of(result.seller, service, result.place)
    got = {
        Service.CHARGE: f"{result.energy_wh / WH_PER_KWH:.2f} kWh",
        Service.PARK: duration(result.time_s),
        Service.TOLL: "the crossing",
        Service.ITEM: "the item",
    }[service]
    if not result.paid:
        lines = [f"Nothing was paid at {place}: {result.reason or 'nothing was delivered'}."]
    else:
        lines = [f"Paid {format_cost(result.paid)} for {got} at {place}."]
        lines += [f"The session has ended: {result.reason}."] if result.reason else []
    if result.is_inside:
        lines.append(
            "Your car is still inside, and the parking time continues. Run the command again to"
            " let it out, or with --left if it has left on another's payment."
        )
    return lines + ([f"Receipt: {receipt}"] if receipt else [])


def duration(seconds: int) -> str:
    """Return the length of a purchase, from two minutes on in whole minutes."""
    is_short = seconds < 2 * S_PER_MINUTE
    return exact_duration(seconds if is_short else seconds - seconds % S_PER_MINUTE)


def format_amount_short(amount: int) -> str:
    """Return a running cost with two decimals, rounded up. [base units]"""
    return format_price(ceil_div(amount, 10_000) * 10_000)
