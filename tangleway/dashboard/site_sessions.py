"""Completes the model's sessions with what a site tells its staff, but never the broker."""

from collections.abc import Iterable

from charger_agent.staff import SiteEvent, SiteEventKind, SiteView
from tangleway.dashboard.model import Model, ShownSession
from tangleway.dashboard.model.earnings import SiteSales
from tangleway.dashboard.model.sessions import UNKNOWN
from tangleway.dashboard.plain_text import NAME_LENGTH_MAX, plain
from tangleway.negotiation import Service, describe
from tangleway.records import RECEIPT_NUMBER_DIGITS


def merge_sessions(model: Model, view: SiteView, todays_sales: Iterable[SiteEvent]) -> None:
    """Add buyers' names, the outlets' readings, and the sales that telemetry has not reported.

    An added session is stored under its receipt's number, until telemetry about it arrives.
    """
    if view.sales_today is not None:
        model.site_sales = SiteSales(
            name=view.name, sales=view.sales_today, amount=view.sold_today, at_us=model.now_us
        )
    known = {each.receipt: each for each in model.sessions.values() if each.seller == view.name}

    def session_of(receipt: str, *, outlet: str, who: str, at_us: int) -> ShownSession:
        if (session := known.get(receipt)) is None:
            session = ShownSession(
                dialogue=receipt,
                receipt=receipt,
                service=Service.CHARGE,
                unit=describe(Service.CHARGE).unit,
                seller=view.name,
                place=outlet,
                state="delivering",
                opened_us=at_us,
                since_us=at_us,
                heard_us=at_us,
            )
            known[receipt] = session
            model.add_session(session)
        if who and session.buyer not in model.agents:
            session.buyer = plain(who, NAME_LENGTH_MAX)
        return session

    recent = (each for each in view.events if each.receipt[:RECEIPT_NUMBER_DIGITS] in known)
    for sale in (*todays_sales, *(each for each in recent if each.kind is SiteEventKind.SALE)):
        number = sale.receipt[:RECEIPT_NUMBER_DIGITS]
        session = session_of(number, outlet=sale.outlet, who=sale.who, at_us=sale.at_us)
        if session.dialogue == number or session.state == UNKNOWN:
            session.state = sale.code
            session.ended = True
            session.since_us = sale.at_us
            session.quantity = sale.energy_wh
            session.reason = plain(sale.text)
            session.billed = sale.cost
            session.paid = session.billed
        session.unearned = max(0, session.paid - sale.cost)  # The viewer may have missed its end.

    running = {each.receipt: each for each in view.outlets if each.receipt}
    for number, outlet in running.items():
        session = session_of(number, outlet=outlet.name, who=outlet.who, at_us=outlet.since_us)
        session.metered = outlet.energy_wh
        session.running_cost = outlet.cost
        session.outlet_state = str(outlet.state)
    for number, session in known.items():
        if not session.ended and number not in running:  # It has ended without a sale.
            model.sessions.pop(number, None)
