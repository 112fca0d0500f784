"""The status as a few lines of text."""

from collections import Counter
from collections.abc import Iterator, Mapping

from ledger_core import format_sum
from tangleway.basics.commands import naming_site, with_site
from tangleway.basics.quantity_text import kw_text, rough_duration
from tangleway.dashboard.drawing.sales_lines import unreported_text
from tangleway.dashboard.drawing.words import latest_outcome
from tangleway.dashboard.model import (
    Model,
    SourceState,
    count,
    money,
    money_in_sentence,
    stage,
    unreported_sellers,
)
from tangleway.dashboard.status import car_statuses
from tangleway.negotiation import SELLERS
from tangleway.runtime import HeldMoney


def summary(model: Model, *further: str, paths: Mapping[str, str] | None = None) -> Iterator[str]:
    """Yield the lines of a short status report, with further ones before the alerts.

    Args:
        paths: The folder or file that the commands in each seller's alerts need, by its name.
    """

    def text_about(subject: str, text: str) -> str:
        with naming_site((paths or {}).get(subject, "")):
            return f"{subject}: {with_site(text)}"

    if model.run.title:
        yield f"run       {model.run.title}  {model.run.clock}  {model.run.step}".rstrip()
    for source in model.sources.values():
        state = source.state(model.now_us)
        is_fine = state in {SourceState.LIVE, SourceState.QUIET, SourceState.ENDED}
        age = "" if is_fine or not source.heard_us else f", {source.age_s(model.now_us):.0f} s ago"
        reason = f" ({source.reason})" if source.reason else ""
        yield f"source    {source.name} {state}{age}{reason}  {source.place}"

    yield from _ledger_lines(model)

    online, expected = model.online()
    roles = Counter(agent.role for agent in model.agents.values())
    known = ", ".join(_agent_count_text(number, role) for role, number in sorted(roles.items()))
    yield f"agents    {online} of {expected} are online" + (f"; known: {known}" if known else "")
    yield from _place_lines(model, "charger", "outlets")
    yield from _power_lines(model)
    yield from _place_lines(model, "car_park", "bays")

    earned = model.earnings()
    if earned.sellers:
        today = money(earned.sold_today)
        week = money_in_sentence(earned.sold_week)
        whose = f", by {len(earned.sellers)} sellers" if len(earned.sellers) > 1 else ""
        sales = count(earned.sales_today, "sale")
        if unreported := unreported_sellers(model):
            whose += f"; {unreported_text(unreported)}"
        yield f"earned    today {today} in {sales}, this week {week}{whose}"
    if earned.refunded_week:
        today = money(earned.refunded_today)
        week = money_in_sentence(earned.refunded_week)
        yield f"refunded  today {today}, this week {week}"
    if earned.refunded_today:  # `site show` has this sum.
        yield f"net       today {money(earned.sold_today - earned.refunded_today)}"

    stages = _session_counts(model)
    counted = ", ".join(f"{number} {name}" for name, number in stages.most_common())
    if counted:
        yield f"sessions  {counted}"

    for name, report in model.debts.items():
        for debt in report.debts:
            yield f"debt      for {debt.age_s:,} s: {debt.sentence(model.name_of)}"
        if report.more:
            yield f"debt      and {report.more} more at {name}"

    yield from _car_lines(model)
    yield from further
    for alert in model.alerts.open:
        text = text_about(alert.subject, model.site.text_of(alert))
        yield f"alert     {alert.id} {alert.level} {text}"
    for warning in model.shown_warnings():
        yield f"warning   {text_about(warning.subject, warning.text)}"
    if not model.shown_alerts():
        yield "alerts    none"


def _session_counts(model: Model) -> Counter[str]:
    """Return the number of sessions in each stage.

    A steady session is published rarely, so running ones are counted from their sellers' status.
    """
    counts = Counter[str]()
    counted = set()
    for agent in model.agents.values():
        if agent.places and agent.is_present(model.now_us):
            counted.add(agent.name)
            counts["charging"] += agent.charging
            counts["without power"] += len(agent.powerless_outlets)
            if isinstance(bays := agent.news.get("seller", {}).get("bays"), dict):
                counts["parked"] += sum(state == "occupied" for state in bays.values())
    return counts + Counter(
        stage(each)
        for each in model.sessions.values()
        if each.state != "delivering" or each.seller not in counted
    )


def _car_lines(model: Model) -> Iterator[str]:
    for car in car_statuses(model):
        age_s = car.signal_age_s
        facts = (
            "" if car.balance is None else f"balance {format_sum(car.balance)}",
            str(HeldMoney(car.held, car.held_until_us) or ""),
            "" if car.limit_left is None else f"{format_sum(car.limit_left)} left of its limit",
            car.activity,
            "no signal yet" if age_s is None else f"last signal {rough_duration(round(age_s))} ago",
            latest_outcome(car.latest, age_us=model.now_us - car.latest_us),
        )
        yield f"car       {car.name}: {'; '.join(filter(None, facts))}"


def _agent_count_text(number: int, role: str) -> str:
    """Return a number of agents as text."""
    name = SELLERS[role].seller_name if role in SELLERS else role.replace("_", " ")
    return f"{number} {name}{'' if number == 1 else 's'}"


def _power_lines(model: Model) -> Iterator[str]:
    """Yield the power and the limit of each charging site that is online."""
    for site in model.agents.values():
        if site.role == "charger" and site.places and site.state(model.now_us) is SourceState.LIVE:
            total = kw_text(site.power_w + (site.building_w or 0))
            limit = "" if site.limit_w is None else f" of {kw_text(site.limit_w)}"
            parts = f" (cars {kw_text(site.power_w)}, building {kw_text(site.building_w or 0)})"
            yield f"power     {site.name}: {total}{limit} kW{parts * (site.building_w is not None)}"


def _place_lines(model: Model, role: str, nouns: str) -> Iterator[str]:
    """Yield how many outlets or bays are free, taken and out of service."""
    sites = [agent for agent in model.agents.values() if agent.role == role and agent.places]
    if sites:
        taken = sum(site.places_taken for site in sites)
        out = sum(site.places_out for site in sites)
        free = sum(site.places for site in sites) - taken - out
        yield f"{nouns:9} {free} free, {taken} taken, {out} out of service"


def _ledger_lines(model: Model) -> Iterator[str]:
    """Yield the status of the ledger."""
    ledger = model.ledger
    tangle = model.tangle
    if ledger.is_conserved is None:
        yield "ledger    no data yet"
        return
    final = f", {tangle.final_size} final" if tangle.has_quorum else ""
    yield f"ledger    {ledger.network}: {ledger.size} transactions{final}"
    if ledger.ordered_by:
        yield f"operators {ledger.operators_text}"
    verdict = "conserved" if ledger.is_conserved else "NOT CONSERVED"
    balances = money_in_sentence(ledger.balances)
    holds = money_in_sentence(ledger.holds)
    sums = f"{balances} in accounts and {holds} on hold"
    if ledger.is_restricted:
        sums = "all accounts and holds"
    yield f"supply    {money(ledger.supply)} = {sums}: {verdict}"
