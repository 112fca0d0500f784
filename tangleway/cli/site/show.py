"""`tangleway site show`: the outlets, bays and barriers of a running site."""

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Annotated

import msgspec
import typer
from typer import Argument

from charger_agent.staff import (
    OutletView,
    SiteAlert,
    SiteEvent,
    SiteEventKind,
    SiteReply,
    SiteView,
    event_words,
    expired_links,
    kwh_text,
    moment_text,
    power_text,
    why_text,
)
from ledger_core import Currency, currency_in_use, format_sum
from ledger_core.units import W_PER_KW
from tangleway.alerts.alert import without_gates
from tangleway.alerts.local_reports import read_local_report, report_file
from tangleway.basics.quantity_text import kw_text
from tangleway.basics.terminal_lines import say, say_json
from tangleway.basics.text_table import table_lines
from tangleway.cli.arguments.options import Json
from tangleway.cli.site.options import SitePath
from tangleway.cli.site.sending import ask, print_reply
from tangleway.cli.terminal.site_zone import adopt_time_zone
from tangleway.operations.folders.network_currency import adopt_currency
from tangleway.operations.sites.finding import find_site, has_outlets
from tangleway.operations.sites.gates import FoundGate, gates_at
from tangleway.runtime.runner_link import RUNNER, runner_alerts, site_socket

# Number of events below one outlet, and of commands below all outlets; `--json` has more.
EVENTS_PRINTED = 30
COMMANDS_PRINTED = 5

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway site show 7 --config charger.toml")
def show(
    outlet: Annotated[
        str, Argument(metavar="[OUTLET]", help="An outlet, for its past; or a receipt's id.")
    ] = "",
    *,
    site: SitePath = None,
    json: Json = False,
) -> int:
    """Show each outlet, the cars inside, and the barriers.

    An outlet has its state, power, cost, who pays, and why it waits or is slow.
    """
    gates = [] if outlet else gates_at(site or Path())
    if not gates:
        return _show_outlets(ask(site, "show", target=outlet), site, is_one=bool(outlet), json=json)

    from tangleway.cli.gate import gate_lines
    from tangleway.cli.gate_orders import send_to_each

    outlets = ask(site, "show") if has_outlets(site) else None
    alerts = [] if outlets else _runner_alerts(gates[0])  # A charger's answer includes them.
    if alerts and not json:  # They come first, since they may explain why a gate does not answer.
        say(*(f"ALERT {each.sentence}" for each in alerts), "")
    replies = send_to_each(gates, {"verb": "show"}, has_others=bool(outlets or alerts))
    exit_code = max(outlets.exit_code if outlets else 0, *(each.exit_code for each in replies))
    if json:
        facts: dict[str, object] = {"ok": not exit_code, "text": replies[0].text}
        facts["alerts"] = msgspec.to_builtins(alerts)
        if outlets is not None:
            facts |= {"text": outlets.text, **outlets.facts}
        for gate, reply in zip(gates, replies, strict=True):
            facts[gate.part] = reply.facts
        say_json(facts)
        return exit_code
    if outlets is not None:
        _show_outlets(outlets, site, is_one=False, json=False)
        say("")
    say(*gate_lines(gates, replies, has_names=True))
    return exit_code


def _runner_alerts(first: FoundGate) -> list[SiteAlert]:
    """Return the site's alerts that its gates' own lines do not show."""
    runner = without_gates(runner_alerts(site_socket(first.journal, first.name)))
    own = read_local_report(report_file(first.journal.parent, first.name)).open_alerts
    alerts = [*runner, *(each for each in own if each.about == RUNNER)]
    return [SiteAlert.of(each) for each in alerts if not each.is_warning]


def _show_outlets(reply: SiteReply, site: Path | None, *, is_one: bool, json: bool) -> int:
    if json or reply.exit_code:
        return print_reply(reply, json=json)

    view = msgspec.convert(reply.facts, SiteView)
    adopt_currency(Currency.announced(view.currency))
    adopt_time_zone(find_site(site).settings_file)
    say(*site_lines(view, is_one_outlet=is_one))
    return 0


def site_lines(view: SiteView, *, is_one_outlet: bool = False) -> list[str]:
    """Return the text about a whole site, or about one outlet with its past."""
    if is_one_outlet:
        parts = [_outlet_lines(view), _event_lines(view, view.events[-EVENTS_PRINTED:])]
    else:
        commands = [each for each in view.events if each.kind is SiteEventKind.COMMAND]
        parts = [[_headline(view)], _outlet_lines(view), list(_notices(view))]
        unsold = [each for each in view.events if each.kind is SiteEventKind.UNSOLD]
        parts.append(_event_lines(view, unsold[-EVENTS_PRINTED:] + commands[-COMMANDS_PRINTED:]))
    return [line for part in parts if part for line in ("", *part)][1:]


def _headline(view: SiteView) -> str:
    power = power_text(view)
    if view.building_w is not None:
        power += f" (cars {kw_text(view.power_w)}, building {kw_text(view.building_w)})"
    if reserved_w := round(view.reserved_w, -2):
        power += f", {kw_text(reserved_w)} kW reserved"
    kiosk = {None: "", True: ", kiosk up", False: ", kiosk DOWN"}[view.is_kiosk_up]
    price = f", {view.price_text}" if view.price_text else ""
    return f"{view.name}: {power}, {format_sum(view.sold_today)} today{kiosk}{price}"


def _outlet_lines(view: SiteView) -> list[str]:
    unit = currency_in_use().unit
    head = ("outlet", "station", "state", "since", "kW", "kWh", unit, "receipt", "who / why")
    rows = [_outlet_row(each, now_us=view.as_of_us) for each in view.outlets]
    return table_lines([head, *rows], numbers={"kW", "kWh", unit}) if rows else []


def _outlet_row(outlet: OutletView, *, now_us: int) -> tuple[str, ...]:
    kw = f"{'~' * outlet.is_power_estimated}{outlet.power_w / W_PER_KW:.1f}"
    figures = (
        "?" if outlet.is_power_unknown else kw,
        kwh_text(outlet.energy_wh),
        currency_in_use().sum_digits(outlet.cost),
    )
    shows_power = outlet.power_w or outlet.is_power_unknown
    return (
        outlet.name,
        outlet.station and f"{outlet.station}/{outlet.connector}",
        outlet.state,
        moment_text(outlet.since_us, now_us=now_us),
        *(figures if outlet.receipt else (figures[0] if shows_power else "", "", "")),
        outlet.receipt,
        ": ".join(filter(None, (outlet.who, why_text(outlet)))),
    )


def _notices(view: SiteView) -> Iterator[str]:
    """Yield the alerts that no outlet's row shows, unknown badges and expired links."""
    shown = {each.name for each in view.outlets if not each.state.is_up} | {"members"}
    yield from (f"ALERT {each.sentence}" for each in view.alerts if set(each.about) - shown)
    yield from (f"warning {each.sentence}" for each in view.warnings)
    yield from (f"ALERT members: {each}" for each in view.member_problems)
    for each in view.unknown_badges:
        moment = moment_text(each.at_us, now_us=view.as_of_us, has_seconds=True)
        yield f"unknown badge {each.badge} at outlet {each.outlet}, {moment}{each.hint}"
    for attempt in expired_links(view):
        moment = moment_text(attempt.at_us, now_us=view.as_of_us, has_seconds=True)
        yield f"refused at outlet {attempt.outlet}, {moment}: {attempt.text}"


def _event_lines(view: SiteView, events: Sequence[SiteEvent]) -> list[str]:
    rows = [
        (
            moment_text(each.at_us, now_us=view.as_of_us, has_seconds=True),
            each.outlet,
            *event_words(each),
        )
        for each in events
    ]
    return table_lines([("time", "outlet", "event", "details"), *rows], numbers=()) if rows else []
