"""The verbs `watch` and `status`, which observe a run, a node or a broker.

Both only read. They find a run by its folder, the newest one by default, or get the addresses of
node and broker.
"""

import asyncio
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Annotated

import msgspec
import typer
from typer import Option

from ledger_core import CheckFailedError, InputError, UnavailableError
from tangleway.alerts.alert import NOTIFY_AFTER_S
from tangleway.basics.terminal_lines import say, say_encoded
from tangleway.cli.arguments.alert_options import (
    Notify,
    NotifyAfter,
    Prometheus,
    check_alert_options,
)
from tangleway.cli.arguments.options import Json
from tangleway.cli.watching.watch_targets import (
    Ledger,
    Mqtt,
    Network,
    NodeKey,
    PolicyFile,
    ReplayFile,
    RunFolder,
    SiteFiles,
    SourceOptions,
)
from tangleway.dashboard.headless import (
    ChangeLines,
    Model,
    Observation,
    ObservationHandler,
    Recording,
    Targets,
    Wanted,
    collect,
    is_live,
    is_sound,
    line_of,
    listen,
    relate,
    status_of,
    summary,
    write_line,
)
from tangleway.runtime import SystemClock

STATUS_TIMEOUT_S = 5.0
"""How long a source may take to answer before `status` reports it as offline. [s]"""

Jsonl = Annotated[bool, Option("--jsonl", help="Print one JSON object per line.")]
Plain = Annotated[bool, Option("--plain", help="Print a line for every event, not only for sales.")]
InitialState = Annotated[
    bool, Option("--initial-state", help="First print the current state, as JSON.")
]
Types = Annotated[
    list[str] | None,
    Option("--type", metavar="KIND", help="Only these types of events, such as 'ledger.*'."),
]
Agents = Annotated[
    list[str] | None, Option("--agent", metavar="NAME", help="Only events about these agents.")
]
Count = Annotated[int | None, Option(metavar="N", min=1, help="End after this number of events.")]
Timeout = Annotated[
    float | None, Option(metavar="S", min=0.1, help="End after this time, in seconds.")
]

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway watch --jsonl --type 'ledger.*' --count 10")
def watch(
    *,
    config: SiteFiles = None,
    run: RunFolder = None,
    ledger: Ledger = None,
    node_key: NodeKey = None,
    mqtt: Mqtt = None,
    network: Network = None,
    policy: PolicyFile = None,
    replay: ReplayFile = None,
    jsonl: Jsonl = False,
    plain: Plain = False,
    initial_state: InitialState = False,
    types: Types = None,
    agents: Agents = None,
    count: Count = None,
    timeout: Timeout = None,
    notify: Notify = "",
    notify_after: NotifyAfter = NOTIFY_AFTER_S,
    prometheus: Prometheus = "",
) -> int:
    """Print events as they happen, or from a recording.

    Ends with the run, after --count events, or after --timeout seconds. The exit code is 3 if fewer
    than --count events have arrived. With --notify, it also posts the alerts of the sellers and
    cars in --config, even if they have died.
    """
    if jsonl and plain:
        raise InputError("--jsonl and --plain exclude each other: choose one")
    check_alert_options(notify, notify_after)
    if replay is not None and (notify or prometheus):
        raise InputError("a recording has no present alerts: leave out --notify and --prometheus")

    source = SourceOptions(
        run=run,
        ledger=ledger,
        node_key=node_key,
        mqtt=mqtt,
        network=network,
        policy=policy,
        config=config,
    )
    wanted = Wanted(
        types=tuple(types or ()), agents=tuple(agents or ()), count=count, timeout_s=timeout
    )
    new_printer = partial(_new_printer, as_json=jsonl, shows_all=bool(plain or types))
    first = partial(_print_status, as_line=jsonl) if initial_state else None

    if replay is not None:
        source.check_nothing_named()
        count_printed = relate(_opened(replay, first), wanted, received=new_printer())
    elif notify or prometheus:
        # This loads a database's libraries.
        from tangleway.cli.watching.watch_notifications import listen_and_notify

        networks = [_targets_of(each, first) for each in source.by_network()]
        post = partial(
            listen_and_notify, notify=notify, after_s=notify_after, prometheus=prometheus
        )
        count_printed = asyncio.run(post(networks, wanted, new_printer, prints_data=jsonl))
    else:
        targets = _targets_of(source.resolved, first)
        clock = SystemClock()
        _, count_printed = asyncio.run(listen(targets, wanted, received=new_printer(), clock=clock))

    return UnavailableError.exit_code if count is not None and count_printed < count else 0


@verbs.command(epilog="Example: tangleway status --json")
def status(
    *,
    config: SiteFiles = None,
    run: RunFolder = None,
    ledger: Ledger = None,
    node_key: NodeKey = None,
    mqtt: Mqtt = None,
    network: Network = None,
    policy: PolicyFile = None,
    json: Json = False,
    check: Annotated[bool, Option("--check", help="Fail while there is an alert.")] = False,
    timeout: Annotated[
        float, Option(metavar="S", min=0.1, help="How long to wait for a source, in seconds.")
    ] = STATUS_TIMEOUT_S,
) -> int:
    """Show the status of a run, a node or a broker.

    The exit code is 0 if all sources answer and the ledger is correct, 3 if a source is offline,
    and 6 if the supply has changed, a validator was found to lie, or the run has failed. With
    --check, it is also 6 while there is any other alert.
    """
    source = SourceOptions(
        run=run,
        ledger=ledger,
        node_key=node_key,
        mqtt=mqtt,
        network=network,
        policy=policy,
        config=config,
    ).resolved
    model = asyncio.run(collect(source.targets(), timeout_s=timeout, clock=SystemClock()))
    backup_us = None
    further = []
    paths = {}
    if config:
        # A run needs no site.
        from tangleway.cli.watching.last_backup import backup_line, last_backup_us
        from tangleway.cli.watching.own_reports import add_site_alerts, paths_of_sellers

        add_site_alerts(model, config)
        paths = paths_of_sellers(config) if len(config) > 1 else {}
        if (backup_us := last_backup_us(config[0])) is not None:
            further.append(backup_line(backup_us, now_us=model.now_us))
    if json:
        _print_status(model, as_line=False, backup_us=backup_us)
    else:
        say(*summary(model, *further, paths=paths))
    found = status_of(model)
    if not is_sound(found):
        return CheckFailedError.exit_code
    if not is_live(found) or _has_lost_network(model):
        return UnavailableError.exit_code
    return CheckFailedError.exit_code if check and found.alerts else 0


def _has_lost_network(model: Model) -> bool:
    """Return whether an own site, seen on its own ledger, lacks its network's node or broker."""
    own = {each.name for each in model.owner.sellers} if model.owner else set()
    alerts = model.alerts.present.values()
    return any(each.subject in own and each.about in {"ledger", "broker"} for each in alerts)


def _opened(file: Path, show_first: Callable[[Model], None] | None) -> Recording:
    """Return a recording, after showing its first state if that is wanted."""
    recording = Recording(file)
    if show_first is not None:
        show_first(recording.open_piece(recording.began_us)[1])
    return recording


def _targets_of(source: SourceOptions, show_first: Callable[[Model], None] | None) -> Targets:
    """Return the sources, after showing their present state if that is wanted."""
    targets = source.targets()
    if show_first is not None:
        show_first(asyncio.run(collect(targets, timeout_s=STATUS_TIMEOUT_S, clock=SystemClock())))
    return targets


def _new_printer(*, as_json: bool, shows_all: bool) -> ObservationHandler:
    """Return a function that prints observations; by default, those about sales and problems."""
    if as_json or shows_all:
        return _print_json if as_json else _print_line
    sales_lines = ChangeLines()

    def print_sales(observation: Observation, model: Model) -> bool:
        lines = list(sales_lines.take(observation, model))
        say(*lines, end="\n" * bool(lines))
        return bool(lines)

    return print_sales


def _print_json(observation: Observation, _: Model) -> None:
    """Print an observation as one line of JSON, and flush the output."""
    say_encoded(write_line(observation).rstrip())


def _print_line(observation: Observation, model: Model) -> None:
    """Print an observation as one line of text, without delay."""
    say(line_of(observation, model))


def _print_status(model: Model, *, as_line: bool, backup_us: int | None = None) -> None:
    """Print the status as JSON."""
    text = msgspec.json.encode(msgspec.structs.replace(status_of(model), backup_at_us=backup_us))
    say_encoded(text if as_line else msgspec.json.format(text))
