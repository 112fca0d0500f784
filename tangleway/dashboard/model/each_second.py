"""What a model does once a second: it forgets old reports, and updates its alerts and log."""

from msgspec.structs import replace

from ledger_core.units import US_PER_S
from tangleway.alerts.alert import Alert, AlertCode, Level, merged
from tangleway.alerts.kinds.network import LEDGER_WRONG
from tangleway.basics.recent_warnings import WARNING_LASTS_S
from tangleway.dashboard.model.agents import ShownAgent
from tangleway.dashboard.model.alert_rules import may_last, present_alerts
from tangleway.dashboard.model.amounts import money, tokens
from tangleway.dashboard.model.debts import REPORT_VALID_US
from tangleway.dashboard.model.ledger_reducer import date_unsigned_records
from tangleway.dashboard.model.model import LEDGER, Model
from tangleway.dashboard.model.sessions import ShownSession

STAGE_MAX_S = 30.0
"""Longest normal time for an answer in a negotiation. [s]"""

NEXT_MESSAGE_US = 5 * US_PER_S
"""Longest normal delay of a session's last message after its place is free. [µs]"""

QUICK = frozenset(
    {"called", "offered", "countered", "accepted", "holding", "started", "stopping", "closing"}
)
"""States in which the other side, or the ledger, must answer soon."""


def end_second(model: Model) -> None:
    """Update a model at the end of a second."""
    oldest_us = model.now_us - REPORT_VALID_US
    for reports in (model.debts, model.low_disks, model.kiosk_alerts):
        for name in [name for name, each in reports.items() if each.heard_us < oldest_us]:
            del reports[name]
    if not model.run.began_us:  # A run's summary has all of them.
        since_us = model.now_us - WARNING_LASTS_S * US_PER_S
        model.warnings = {key: it for key, it in model.warnings.items() if it.at_us > since_us}

    for session in model.under_way():
        seller = model.agents.get(session.seller)
        if _has_missed_end(model, session, seller):
            session.give_up()
            model.record_end(session)
            continue
        session.has_power = seller is None or session.place not in seller.powerless_outlets
        session.selling_w = seller.fed_w.get(session.place, 0) if seller else 0
        if not session.is_doubted and (warning := _warning_about(session, model.now_us)):
            session.is_doubted = True
            model.add_log_line(session.buyer or session.seller, warning, Level.WARN)
    model.figures.sample(model.agents.values(), model.run, now_us=model.now_us)
    update_alerts(model)


def update_alerts(model: Model, *, is_last_look: bool = False) -> None:
    """Replace a model's alerts by `present_alerts`, and log those that begin or end."""
    _check_supply(model)
    date_unsigned_records(model)
    present = present_alerts(model, is_last_look=is_last_look)
    _update_warnings(model, [each for each in present if each.is_warning])
    alerts = [each for each in present if not each.is_warning]
    begun, ended = model.alerts.update(alerts, model.now_us)
    if model.run.ended_us:
        return

    logged = model.run.processes  # Their runner reports when they end and return.
    for each in merged(begun):
        if each.code is AlertCode.OFFLINE:
            model.add_log_line(each.subject, f"is offline: {each.text}", each.level)
        elif each.code is not AlertCode.SILENT or each.subject not in logged:
            model.add_log_line(each.subject, model.site.text_of(each), each.level)
    for each in merged(each for each in ended if not may_last(model, each)):
        if each.code is AlertCode.OFFLINE:
            model.add_log_line(each.subject, "is online again")
        elif each.code is not AlertCode.SILENT or each.subject not in logged:
            model.add_log_line(each.subject, f"alert is over: {model.site.text_of(each)}")


def _update_warnings(model: Model, warnings: list[Alert]) -> None:
    before = model.lasting_warnings
    model.lasting_warnings = {}
    for each in warnings:
        if (known := before.get(each.key)) is None:
            known = replace(each, id=f"W{model.log.written}", at_us=each.at_us or model.now_us)
            model.add_log_line(each.subject, model.site.text_of(each), Level.WARN)
        model.lasting_warnings[each.key] = replace(each, id=known.id, at_us=known.at_us)


def _check_supply(model: Model) -> None:
    ledger = model.ledger
    if ledger.is_conserved is False:
        found = money(ledger.balances + ledger.holds)
        minted = tokens(ledger.supply)
        problem = str(LEDGER_WRONG(found=found, minted=minted))
        if model.alerts.add_evidence(LEDGER, problem, model.now_us):
            model.add_log_line(LEDGER, problem, Level.ERROR)


def _has_missed_end(model: Model, session: ShownSession, seller: ShownAgent | None) -> bool:
    """Return whether a session has probably ended in a message that has not arrived."""
    quiet_until_us = session.heard_us + NEXT_MESSAGE_US
    if session.state in QUICK:
        return session.heard_us < model.gap_us < model.now_us - NEXT_MESSAGE_US
    if session.state != "delivering" or seller is None:
        return False
    return seller.sales_us > quiet_until_us and seller.is_place_free(session.place)


def _warning_about(session: ShownSession, now_us: int) -> str:
    """Return a log line if a session is stuck, or if its payments do not match its delivery."""
    seller = session.seller or "the seller"
    waits_s = (now_us - max(session.since_us, session.heard_us)) / US_PER_S
    if session.state in QUICK and waits_s > STAGE_MAX_S:
        return f"and {seller} have reported no progress for {waits_s:.0f} s"
    unpaid = session.open_amount
    ahead = session.vouched - session.billed
    if 0 < 2 * session.slice_amount < max(unpaid, ahead):
        state = "unpaid" if unpaid else "paid in advance"
        return f"{money(max(unpaid, ahead))} are {state} with {seller}, more than two slices"
    return ""
