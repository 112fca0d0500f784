"""The verb `gate`: commands for a running car park or toll gate, for the staff on duty.

They use the site's operator socket (`tangleway.runtime.serve_operator_socket`), so they work while
node and broker are offline. Verbs are few and short, because they are typed in emergencies.
"""

from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Annotated, Any

import typer
from typer import Argument, Option

from ledger_core import (
    InputError,
    format_money,
    format_sum,
)
from ledger_core.units import US_PER_S
from parking_agent.gate_view import PASSES, UNCOLLECTED, UNMATCHED, card_text
from parking_agent.operator_commands import ALL_BARRIERS, EVERYBODY, LIST_VERBS, Reply
from tangleway.alerts.alert import quoted_alerts
from tangleway.basics.plate_text import hide_plate
from tangleway.basics.terminal_lines import say, say_json
from tangleway.cli.arguments.options import SESSION_DIGITS_MIN, Json
from tangleway.cli.gate_orders import (
    joined_facts,
    owner_of,
    reason_or_ask,
    send_and_print,
    send_order,
    send_to_each,
    sites_currency,
)
from tangleway.cli.refund import refund
from tangleway.cli.terminal.site_zone import adopt_time_zone
from tangleway.cli.terminal.table_output import PRINTED, TableFile, TableForm
from tangleway.negotiation import Service
from tangleway.operations.folders.network_currency import adopt_currency
from tangleway.operations.sites.gates import FoundGate, find_gates, gate_selling

Config = Annotated[
    Path,
    Option(
        metavar="FILE", help="The site's settings file or folder; in that folder, leave it out."
    ),
]
Seller = Annotated[
    str, Option(metavar="NAME", help="At a site with both, only `parking` or only `toll`.")
]
Reason = Annotated[
    str, Option(metavar="TEXT", help="The reason, for the site's journal; asked for if missing.")
]

Plate = Annotated[str, Argument(metavar="PLATE", help="A plate that `gate unpaid` lists.")]
CrossingTime = Annotated[
    str,
    Option(
        metavar="TIME", help="The crossing's time as in that list; default: the plate's oldest."
    ),
]

verbs = typer.Typer(
    name="gate",
    help="Open the barriers of a car park or toll gate, close it, refund payments.\n\n"
    "These are the staff's commands. To start the agent itself, use `toll` or `parking`.",
    rich_markup_mode=None,
    epilog='Example: tangleway gate open exit --config parking.toml --reason "no battery"',
)


@verbs.command(
    "open",
    epilog="Example: tangleway gate open exit --config parking.toml; in a fire: tangleway gate open"
    " all --config parking.toml",
)
def open_barrier(
    barrier: Annotated[
        str,
        Argument(
            metavar="BARRIER",
            help="entry, exit, gate or a lane's name. In a FIRE: `all`, which opens every barrier.",
        ),
    ],
    config: Config,
    *,
    who: Annotated[
        str, Option(metavar="BAY", help="The car that passes: bay, card, plate or session.")
    ] = "",
    reason: Reason = "",
    seller: Seller = "",
    json: Json = False,
) -> int:
    """Open one barrier for one car, or all of them in a fire.

    `all` opens every barrier; they stay open and nothing is sold until `tangleway gate resume`.
    """
    gates = find_gates(config, seller=seller)
    if barrier == ALL_BARRIERS:
        order = {"verb": "open", "barrier": barrier, "reason": reason}
        return send_and_print(gates, order, json=json)
    order = {"verb": "open", "barrier": barrier, "who": who, "reason": reason_or_ask(reason)}
    return send_and_print([owner_of(gates, barrier)], order, json=json)


@verbs.command(epilog='Example: tangleway gate close --config parking.toml --reason "flood"')
def close(config: Config, *, reason: Reason = "", seller: Seller = "", json: Json = False) -> int:
    """Admit no new cars; cars inside can still leave."""
    gates = find_gates(config, seller=seller)
    return send_and_print(gates, {"verb": "close", "reason": reason_or_ask(reason)}, json=json)


@verbs.command(epilog='Example: tangleway gate resume --config parking.toml --reason "all clear"')
def resume(config: Config, *, reason: Reason = "", seller: Seller = "", json: Json = False) -> int:
    """Sell again, after `close` or `open all`."""
    gates = find_gates(config, seller=seller)
    return send_and_print(gates, {"verb": "resume", "reason": reason_or_ask(reason)}, json=json)


@verbs.command(epilog='Example: tangleway gate left bay-7 --config parking.toml --reason "fire"')
def left(
    car: Annotated[
        str,
        Argument(
            metavar="BAY",
            help="The car's bay, card number, plate or session; `all` if no car is inside.",
        ),
    ],
    config: Config,
    *,
    reason: Reason = "",
    json: Json = False,
) -> int:
    """Record that a car has left. If it is inside after all, its session resumes."""
    car_park = gate_selling(config, Service.PARK)
    return send_and_print(
        [car_park], {"verb": "left", "who": car, "reason": reason_or_ask(reason)}, json=json
    )


@verbs.command(epilog='Example: tangleway gate dismiss 14:35:02 --reason "only a bicycle"')
def dismiss(
    line: Annotated[
        str,
        Argument(
            metavar="LINE",
            help="A warning's time, `all` warnings, or an unmatched payment's id; see `gate show`.",
        ),
    ],
    config: Config,
    *,
    reason: Reason = "",
    seller: Seller = "",
    json: Json = False,
) -> int:
    """Take a warning off the list for staff. No session ends, and nothing is refunded."""
    found = []
    for gate in find_gates(config, seller=seller):
        adopt_time_zone(gate.settings_file)
        if ids := _lines_named(send_order(gate, {"verb": "show"}).facts, line):
            found.append((gate, EVERYBODY if line == EVERYBODY else " ".join(ids)))
    if not found:
        raise InputError(f"no warning matches {line!r}: see tangleway gate show")
    order = {"verb": "dismiss", "reason": reason_or_ask(reason)}
    return max(send_and_print([gate], order | {"who": who}, json=json) for gate, who in found)


def _lines_named(facts: Mapping[str, Any], typed: str) -> list[str]:
    """Return the ids of the warnings and the unmatched payments that a text names."""
    is_all = typed == EVERYBODY
    times_us = [each["at_us"] for each in facts.get("to_check", ()) if not each["session"]]
    sessions = [each["session"] for each in facts.get("unmatched", ())]
    is_id = len(typed) >= SESSION_DIGITS_MIN
    return [
        *(str(at) for at in times_us if is_all or typed in {_time_text(at), _time_text(at)[-8:]}),
        *(each for each in sessions if is_id and each.startswith(typed.lower())),
    ]


verbs.command(epilog='Example: tangleway gate refund 17 --amount 1.50 --reason "barrier stuck"')(
    refund
)


@verbs.command(epilog="Example: tangleway gate show --config parking.toml")
def show(
    config: Config,
    *,
    plate: Annotated[
        str,
        Option(metavar="TEXT", help="Only list the car with this plate, which is not saved."),
    ] = "",
    seller: Seller = "",
    json: Json = False,
) -> int:
    """Show the site's status, the cars inside, and tolls that are not collected yet."""
    gates = find_gates(config, seller=seller)
    if plate:
        return _show_plate(gates[0], plate, json=json)
    replies = send_to_each(gates, {"verb": "show"})
    if json:
        say_json(joined_facts(gates, [each.facts for each in replies]))
    else:
        say(*gate_lines(gates, replies, has_names=len(gates) > 1))
    return max(each.exit_code for each in replies)


def _show_plate(gate: FoundGate, plate: str, *, json: bool) -> int:
    if gate.part != "car_park":
        raise InputError("only a car park finds cars by plate: for a gantry, use gate unpaid")
    reply = send_order(gate, {"verb": "show", "who": plate})
    facts: Any = reply.facts
    found = {
        name: [
            each for each in facts.get(name, ()) if each["session"] in facts.get("with_plate", ())
        ]
        for name in ("inside", "to_check")
    }
    if json:
        say_json(found)
        return reply.exit_code
    adopt_currency(sites_currency(reply))
    adopt_time_zone(gate.settings_file)
    say(*_car_lines(found) or ["no camera has read this plate for a car that is inside"])
    return reply.exit_code


def gate_lines(
    gates: Sequence[FoundGate], replies: Sequence[Reply], *, has_names: bool
) -> list[str]:
    """Return the answers to `show` as text, in the sellers' currency and time zone."""
    lines = []
    for gate, reply in zip(gates, replies, strict=True):
        lines += ["", f"{gate.name}: {reply.text}" if has_names else reply.text]
        if not reply.exit_code:
            adopt_currency(sites_currency(reply))
            adopt_time_zone(gate.settings_file)
            lines += _status_lines(reply.facts)
    return lines[1:]


@verbs.command(epilog="Example: tangleway gate unpaid --config bridge/toll.toml -o unpaid.xlsx")
def unpaid(
    config: Config, *, output: TableFile = PRINTED, form: TableForm = None, json: Json = False
) -> None:
    """List or export the unpaid crossings under a gantry, with their plates.

    This also works while the gantry is stopped. A car without reception may still pay later.
    """
    from tangleway.cli.terminal.unpaid_crossings import show_unpaid

    show_unpaid(config, output=output, form=form, json=json)


@verbs.command(epilog='Example: tangleway gate settle "F-RE 2024" --reason "bank transfer"')
def settle(
    plate: Plate, config: Config, *, at: CrossingTime = "", reason: Reason = "", json: Json = False
) -> int:
    """Record that an unpaid crossing under a gantry was paid in another way."""
    return _clear_crossing(plate, config, {"verb": "settle", "reason": reason}, at=at, json=json)


@verbs.command(epilog='Example: tangleway gate waive "F-RE 2024" --reason "ambulance"')
def waive(
    plate: Plate, config: Config, *, at: CrossingTime = "", reason: Reason = "", json: Json = False
) -> int:
    """Record that an unpaid crossing under a gantry need not be paid."""
    return _clear_crossing(plate, config, {"verb": "waive", "reason": reason}, at=at, json=json)


def _clear_crossing(plate: str, config: Path, order: dict[str, str], *, at: str, json: bool) -> int:
    from tangleway.cli.terminal.unpaid_crossings import find_crossing

    gantry, crossing = find_crossing(config, plate, at=at)
    order |= {"who": crossing, "reason": hide_plate(reason_or_ask(order["reason"]), plate)}
    return send_and_print([gantry], order, json=json)


@verbs.command(
    epilog='Example: tangleway gate prices --config parking.toml --at "2027-03-01 18:30"'
)
def prices(
    config: Config,
    *,
    at: Annotated[
        str,
        Option(
            metavar="TIME", help='The local time, like 18:30 or "2027-03-01 18:30"; default: now.'
        ),
    ] = "",
    stay: Annotated[
        list[str] | None,
        Option(
            metavar="LENGTH", help='A length of stay, like "90 min" or "5 d"; repeat it for more.'
        ),
    ] = None,
    seller: Seller = "",
    json: Json = False,
) -> None:
    """Print what usual stays or crossings cost from a given time.

    The site need not run. The prices come from the code that bills.
    """
    from tangleway.cli.gate_prices import show_prices

    show_prices(find_gates(config, seller=seller), at=at, stays=stay or (), json=json)


def _status_lines(facts: Mapping[str, Any]) -> list[str]:
    """Return a site's status as lines of text."""
    lines = [f"barriers  {', '.join(facts['barriers']) or 'none'}"]
    lines += [
        f"FAULT     {each.text}" for each in quoted_alerts(facts["faults"]) if each.about != "site"
    ]
    if closure := facts["faults"].get("site"):
        lines.append(f"CLOSED    {closure}")
    lines += [f"sensor    {name}: {value}" for name, value in facts.get("sensors", {}).items()]
    for lane in facts.get("lanes", ()):
        if lane["has_car"]:
            since = _time_text(lane["car_since_us"])
            lines.append(f"lane      {lane['name']}: a car has waited since {since}")
    for name, amount in facts.get("prices", {}).items():
        lines.append(f"price     {name}: {format_money(amount)}")
    if unpaid := facts.get("unpaid_plates"):
        lines.append(f"unpaid    {unpaid['count']}; list their plates with tangleway gate unpaid")
    for name, count in facts.get("free_crossings", {}).items():
        lines.append(f"free      {name}: {count} in the last 24 hours")
    lines += [f"inside    {len(facts['inside'])}", *_car_lines(facts)]
    for toll in facts.get("unmatched", ()):
        paid = f"{toll['vehicle_class']}, {format_money(toll['amount'])}"
        text = f"{toll['session'][:8]}  {_time_text(toll['at_us'])}  {paid}"
        lines.append(f"UNMATCHED {text}: {UNMATCHED}")

    for toll in facts.get("uncollected", ()):
        text = f"{toll['session'][:8]}  {_time_text(toll['at_us'])}  {format_money(toll['amount'])}"
        lines.append(f"{toll['state']:<9} {text}: {UNCOLLECTED[toll['state']]}")

    for toll in facts.get("passes", ()):
        text = f"{toll['session'][:8]}  {_time_text(toll['at_us'])}  {format_money(toll['amount'])}"
        lines.append(f"pass      {text}: {PASSES[toll['state']]}")

    for sale in facts["paid"]:
        paid = format_money(sale["paid"])
        refunded = sale["credited"]
        refund_text = f", {format_sum(refunded)} refunded" if refunded else ""
        what = ", ".join(filter(None, (sale["place"], sale.get("class"), paid)))
        text = f"{sale['session'][:8]}  {_time_text(sale['at_us'])}  {what}"
        lines.append(f"paid      {text}{refund_text}")

    for command in facts["orders"]:
        order = command["order"]
        target = "" if order["verb"] in LIST_VERBS else order.get("who", "")[:8]
        parts = (order["verb"], order.get("barrier", ""), target)
        who = order.get("by", "") or f"user {command['user']}"
        why = f" ({order['reason']})" if order.get("reason") else ""
        text = f"{_time_text(command['at_us'])}  {who}: {' '.join(filter(None, parts))}{why}"
        lines.append(f"command   {text}: {command.get('outcome') or 'result unknown'}")
    return lines


def _car_lines(facts: Mapping[str, Any]) -> list[str]:
    """Return the cars inside, and the list for staff."""
    lines = []
    for car in facts["inside"]:
        debt = f", owes {format_money(car['owed'])}" if car.get("owed") else ""
        lines.append(f"  {car['bay'] or '?':<8} {car['session'][:8]}{debt}{_entry_text(car)}")
    for line in facts.get("to_check", ()):
        car = f"{line['bay'] or '?'} {line['session'][:8]}: " if line["session"] else ""
        text = f"{car}{line['text']}{_entry_text(line)}"
        lines.append(f"CHECK     {_time_text(line['at_us'])}  {text}")
    return lines


def _entry_text(car: Mapping[str, Any]) -> str:
    entered = f", entered {_time_text(car['since_us'])}" if car.get("since_us") else ""
    return f"{entered}, {card_text(car['card'])}" if car.get("card") else entered


def _time_text(at_us: int) -> str:
    """Return a time as local date and time of day. [µs since 1970]"""
    moment = datetime.fromtimestamp(at_us / US_PER_S, UTC).astimezone()
    return moment.strftime("%d.%m. %H:%M:%S")
