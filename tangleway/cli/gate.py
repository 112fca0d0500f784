"""The verb `gate`: commands for a running car park or toll gate, for the staff on duty.

They use the site's operator socket (`tangleway.runtime.serve_operator_socket`), so they work while
node and broker are offline. Verbs are few and short, because they are typed in emergencies.
"""

import sys
from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Annotated, Any

import typer
from typer import Argument, Option

from ledger_core import (
    Currency,
    InputError,
    UnavailableError,
    currency_in_use,
    format_money,
    format_sum,
)
from ledger_core.units import US_PER_S
from parking_agent.gate_view import UNCOLLECTED
from parking_agent.operator_commands import ALL_BARRIERS, Reply
from tangleway.basics.alerts import fault_alerts
from tangleway.basics.terminal_lines import remark, say, say_json
from tangleway.cli.arguments.options import Json
from tangleway.cli.gate_orders import (
    joined_facts,
    owner_of,
    send_and_print,
    send_order,
    send_to_each,
)
from tangleway.cli.terminal.site_zone import adopt_time_zone
from tangleway.cli.terminal.table_output import PRINTED, TableFile, TableForm
from tangleway.negotiation import Service
from tangleway.operations.folders.network_currency import adopt_currency, settings_currency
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

SESSION_DIGITS_MIN = 4
"""Fewer digits are always a receipt's number, and never the start of a session's id."""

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
        str, Option(metavar="BAY", help="The car that passes: its bay or session.")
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
    order = {"verb": "open", "barrier": barrier, "who": who, "reason": _reason_or_ask(reason)}
    return send_and_print([owner_of(gates, barrier)], order, json=json)


@verbs.command(epilog='Example: tangleway gate close --config parking.toml --reason "flood"')
def close(config: Config, *, reason: Reason = "", seller: Seller = "", json: Json = False) -> int:
    """Admit no new cars; cars inside can still leave."""
    gates = find_gates(config, seller=seller)
    return send_and_print(gates, {"verb": "close", "reason": _reason_or_ask(reason)}, json=json)


@verbs.command(epilog='Example: tangleway gate resume --config parking.toml --reason "all clear"')
def resume(config: Config, *, reason: Reason = "", seller: Seller = "", json: Json = False) -> int:
    """Sell again, after `close` or `open all`."""
    gates = find_gates(config, seller=seller)
    return send_and_print(gates, {"verb": "resume", "reason": _reason_or_ask(reason)}, json=json)


@verbs.command(epilog='Example: tangleway gate left bay-7 --config parking.toml --reason "fire"')
def left(
    car: Annotated[
        str,
        Argument(
            metavar="BAY",
            help="Bay or session of the car that has left; `all` means that no car is inside.",
        ),
    ],
    config: Config,
    *,
    reason: Reason = "",
    json: Json = False,
) -> int:
    """Record that a car has left through an open barrier."""
    car_park = gate_selling(config, Service.PARK)
    return send_and_print(
        [car_park], {"verb": "left", "who": car, "reason": _reason_or_ask(reason)}, json=json
    )


@verbs.command(
    epilog="Example: tangleway gate refund 3f9a12c4 --config parking.toml --amount 1.50"
    ' --reason "barrier stuck"'
)
def refund(
    session: Annotated[
        str, Argument(metavar="SESSION", help="A receipt's number or id, or a session's id.")
    ],
    config: Config,
    *,
    amount: Annotated[
        str | None, Option(metavar="AMOUNT", help="How much to refund; default: the whole payment.")
    ] = None,
    reason: Reason = "",
    json: Json = False,
) -> int:
    """Refund the payment of a session, once.

    A receipt covers a parking session with its extensions. `tangleway gate show` lists the latest
    sessions. A refund is never more than was paid.
    """
    gate, sessions = _sessions_named(session, config)
    who = " ".join(sessions)
    order: dict[str, Any] = {"verb": "refund", "who": who, "reason": _reason_or_ask(reason)}
    if amount is not None:
        adopt_currency(
            settings_currency(gate.settings_file)
            or _sites_currency(send_order(gate, {"verb": "show"}))
        )
        order["amount"] = currency_in_use().parse(amount)
    return send_and_print([gate], order, json=json)


@verbs.command(epilog="Example: tangleway gate show --config parking.toml")
def show(config: Config, *, seller: Seller = "", json: Json = False) -> int:
    """Show the site's status, the cars inside, and tolls that are not collected yet."""
    gates = find_gates(config, seller=seller)
    replies = send_to_each(gates, {"verb": "show"})
    if json:
        say_json(joined_facts(gates, [each.facts for each in replies]))
    else:
        say(*gate_lines(gates, replies, has_names=len(gates) > 1))
    return max(each.exit_code for each in replies)


def gate_lines(
    gates: Sequence[FoundGate], replies: Sequence[Reply], *, has_names: bool
) -> list[str]:
    """Return the answers to `show` as text, in the sellers' currency and time zone."""
    lines = []
    for gate, reply in zip(gates, replies, strict=True):
        lines += ["", f"{gate.name}: {reply.text}" if has_names else reply.text]
        if not reply.exit_code:
            adopt_currency(_sites_currency(reply))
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


def _sessions_named(typed: str, config: Path) -> tuple[FoundGate, list[str]]:
    """Return the seller, and all sessions of a receipt if a text names one; else that text."""
    # Commands that open a barrier start sooner without these modules.
    from tangleway.cli.receipt.refundable import find_receipt, sessions_to_refund
    from tangleway.runtime.accounts import receipt_id

    gates = find_gates(config)
    near = [config, gates[0].socket.parent, *(each.journal.parent for each in gates)]
    try:
        issued = find_receipt(typed, near=near)
    except InputError:
        if len(typed) < SESSION_DIGITS_MIN or not typed.isdecimal():
            raise
        issued = None
    if issued is None:
        return _seller_of_session(gates, typed), [typed]
    if issued.content.service is Service.CHARGE:
        raise InputError(f"receipt {typed} is for a charge: use tangleway site refund")

    gate = gate_selling(config, issued.content.service)
    name = receipt_id(typed)
    is_session = len(name) >= SESSION_DIGITS_MIN and name != issued.content.number
    if is_session and any(each.startswith(name) for each in issued.sessions):
        return gate, [typed]
    return gate, sessions_to_refund(issued)


def _seller_of_session(gates: Sequence[FoundGate], session: str) -> FoundGate:
    """Return the seller that lists a paid session which has no receipt yet; else the first."""
    for gate in gates[1:]:
        with suppress(UnavailableError):
            paid: Any = send_order(gate, {"verb": "show"}).facts.get("paid", ())
            if any(each["session"].startswith(session.lower()) for each in paid):
                return gate
    return gates[0]


def _sites_currency(status: Reply) -> Currency:
    return Currency.announced(status.facts.get("currency"))


def _reason_or_ask(reason: str) -> str:
    """Return the reason for a command; on a terminal, ask for it if it is missing.

    Raises:
        InputError: There is no reason.
    """
    if not reason.strip() and sys.stdin.isatty():
        remark("Why? ", end="")
        reason = sys.stdin.readline()
    if not reason.strip():
        raise InputError("a reason is missing: add --reason TEXT")
    return reason.strip()


def _status_lines(facts: Mapping[str, Any]) -> list[str]:
    """Return a site's status as lines of text."""
    lines = [f"barriers  {', '.join(facts['barriers']) or 'none'}"]
    lines += [
        f"FAULT     {each.text}" for each in fault_alerts(facts["faults"]) if each.about != "site"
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
    lines.append(f"inside    {len(facts['inside'])}")
    for car in facts["inside"]:
        debt = f", owes {format_money(car['owed'])}" if car.get("owed") else ""
        lines.append(f"  {car['bay'] or '?':<8} {car['session'][:8]}{debt}")
    for line in facts.get("to_check", ()):
        car = f"{line['bay'] or '?'} {line['session'][:8]}: " if line["session"] else ""
        lines.append(f"CHECK     {_time_text(line['at_us'])}  {car}{line['text']}")

    for toll in facts.get("uncollected", ()):
        text = f"{toll['session'][:8]}  {_time_text(toll['at_us'])}  {format_money(toll['amount'])}"
        lines.append(f"{toll['state']:<9} {text}: {UNCOLLECTED[toll['state']]}")

    for sale in facts["paid"]:
        paid = format_money(sale["paid"])
        refunded = sale["credited"]
        refund_text = f", {format_sum(refunded)} refunded" if refunded else ""
        text = f"{sale['session'][:8]}  {_time_text(sale['at_us'])}  {sale['place']}, {paid}"
        lines.append(f"paid      {text}{refund_text}")

    for command in facts["orders"]:
        order = command["order"]
        parts = (order["verb"], order.get("barrier", ""), order.get("who", "")[:8])
        who = order.get("by", "") or f"user {command['user']}"
        why = f" ({order['reason']})" if order.get("reason") else ""
        text = f"{_time_text(command['at_us'])}  {who}: {' '.join(filter(None, parts))}{why}"
        lines.append(f"command   {text}: {command.get('outcome') or 'result unknown'}")
    return lines


def _time_text(at_us: int) -> str:
    """Return a time as local date and time of day. [µs since 1970]"""
    moment = datetime.fromtimestamp(at_us / US_PER_S, UTC).astimezone()
    return moment.strftime("%d.%m. %H:%M:%S")
