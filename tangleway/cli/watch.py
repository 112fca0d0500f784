"""The verbs `watch` and `status`, which observe a run, a node or a broker.

Both only read. They find a run by its folder, the newest one by default, or get the addresses of
node and broker.
"""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Annotated

import msgspec
import typer
from typer import Option

from ledger_core import CheckFailedError, InputError, UnavailableError
from tangleway.cli.lines import remark, say, say_encoded
from tangleway.cli.options import Json
from tangleway.cli.watch_targets import (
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
    Heard,
    Model,
    Observation,
    Recording,
    ToldLines,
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
) -> int:
    """Print events as they happen, or from a recording.

    Ends with the run, after --count events, or after --timeout seconds. The exit code is 3 if fewer
    than --count events have arrived.
    """
    if jsonl and plain:
        raise InputError("--jsonl and --plain exclude each other: choose one")

    source = SourceOptions(
        run=run,
        ledger=ledger,
        node_key=node_key,
        mqtt=mqtt,
        network=network,
        policy=policy,
        config=config,
    ).resolved
    wanted = Wanted(
        types=tuple(types or ()), agents=tuple(agents or ()), count=count, timeout_s=timeout
    )
    if jsonl:
        print_observation: Heard = _print_json
    else:
        print_observation = _print_line if plain or types else _sales_printer()

    if replay is not None:
        source.check_nothing_named()
        recording = Recording(replay)
        if initial_state:
            _, first = recording.open_piece(recording.began_us)
            _print_status(first, as_line=jsonl)
        count_printed = relate(recording, wanted, heard=print_observation)
    else:
        targets, clock = source.targets(), SystemClock()
        if initial_state:
            model = asyncio.run(collect(targets, timeout_s=STATUS_TIMEOUT_S, clock=clock))
            _print_status(model, as_line=jsonl)
        _, count_printed = asyncio.run(
            listen(targets, wanted, heard=print_observation, clock=clock)
        )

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
    check: Annotated[bool, Option("--check", help="Also fail while an alert is open.")] = False,
    timeout: Annotated[
        float, Option(metavar="S", min=0.1, help="How long to wait for a source, in seconds.")
    ] = STATUS_TIMEOUT_S,
) -> int:
    """Show the status of a run, a node or a broker.

    The exit code is 0 if all sources answer and the ledger is correct, 3 if a source is offline,
    and 6 if the supply has changed, a validator was found to lie, or the run has failed. With
    --check, it is also 6 while an alert is open, or a seller of --config is not online.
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
    if json:
        _print_status(model, as_line=False)
    else:
        say(*summary(model))
    found = status_of(model)
    if not is_live(found) or model.silent_own_sellers():
        _remark_why_closed(config or ())
    if not is_sound(found):
        return CheckFailedError.exit_code
    if not is_live(found):
        return UnavailableError.exit_code
    if not check:
        return 0
    for name in (silent := model.silent_own_sellers()):
        remark(f"tangleway: {name} is not online: start it, or check its setting telemetry")
    is_alarmed = silent or any(not alert.over for alert in found.alerts)
    return CheckFailedError.exit_code if is_alarmed else 0


def _remark_why_closed(sites: Sequence[Path]) -> None:
    """Print the alerts of `site run`, which a charger that does not run cannot publish."""
    for path in sites:
        from charger_agent.staff import runner_alerts  # Other sources do without these modules.
        from tangleway.cli.site.finding import find_site

        with suppress(InputError):  # It is no charging site.
            for subject, text in runner_alerts(find_site(path).socket).items():
                remark(f"tangleway: {subject}: {text}")


def _sales_printer() -> Heard:
    """Return a function that prints only the observations about sales and problems."""
    sales_lines = ToldLines()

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


def _print_status(model: Model, *, as_line: bool) -> None:
    """Print the status as JSON."""
    text = msgspec.json.encode(status_of(model))
    say_encoded(text if as_line else msgspec.json.format(text))
