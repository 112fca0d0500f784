"""The verbs that run one process each: node, validator, and every agent.

They pass their settings files to the process's module, so `tangleway charger --config c.toml` and
`python -m charger_agent --config c.toml` do the same.
"""

from collections.abc import Callable
from importlib import import_module
from pathlib import Path
from typing import Annotated, Any

import typer
from typer import Argument, Option

from tangleway.basics.agent_programs import AGENT_PROGRAMS
from tangleway.basics.process_options import CONFIGS
from tangleway.cli.arguments.options import (
    AcceptNodeCopy,
    AcceptValidatorCopy,
    JoinFile,
    LocationText,
)
from tangleway.operations.processes.own_modules import find_modules_here

Files = Annotated[list[Path] | None, Argument(metavar="[FILE]...", help=CONFIGS)]
Several = Annotated[
    list[Path] | None,
    Option("--config", metavar="FILE", help="The same as FILE without an option."),
]
WithLedger = Annotated[
    bool,
    Option(
        "--with-ledger",
        help="Also start a ledger node and a broker, and end them with the agent.",
    ),
]
Again = Annotated[
    bool,
    Option("--again", help="Start the itinerary again if the car has completed it."),
]
Data = Annotated[
    Path | None,
    Option(
        metavar="DIR",
        help="With --with-ledger: folder for keys, ledger, journal and logs; default:"
        " $XDG_STATE_HOME/tangleway/chargers/<name> (or parkings, tolls).",
    ),
]
JoinName = Annotated[
    str | None, Option("--name", metavar="NAME", help="With --join: its name, and its folder.")
]
Price = Annotated[
    str | None, Option(metavar="AMOUNT", help="With --join: the toll for a car, like 0.25.")
]

LEDGERS = {"node": "NodeSettings", "validator": "ValidatorSettings"}
"""Names of the settings classes of node and validator; the program of each agent defines its
own."""

PROCESSES = (*LEDGERS, *AGENT_PROGRAMS)
"""The commands that run a process with a settings file."""

verbs = typer.Typer(rich_markup_mode=None)


def settings_class(process: str) -> type[Any]:
    """Return the class of a process's settings, without loading the packages of other processes.

    Args:
        process: The process's verb.
    """
    if process in LEDGERS:
        found: type[Any] = getattr(import_module("tangleway.node"), LEDGERS[process])
    else:
        found = import_module(AGENT_PROGRAMS[process].module).KIND.settings_type
    return found


@verbs.command(epilog="Example: tangleway node node.toml")
def node(
    files: Files = None, *, config: Several = None, accept_copy: AcceptNodeCopy = False
) -> int:
    """Run a ledger node: it orders and stores transactions.

    For a network's folder, use `ledger run`, which adds the broker, restarts and alerts.
    """
    file = _single_file(files, config)
    if accept_copy:
        from tangleway.operations.networks.accepting import accept_node_copy

        accept_node_copy(file)
    return _run("node", "tangleway.node.__main__", [file])


@verbs.command(epilog="Example: tangleway validator validator.toml")
def validator(
    files: Files = None,
    *,
    config: Several = None,
    name: JoinName = None,
    join: JoinFile = None,
    accept_copy: AcceptValidatorCopy = False,
) -> int:
    """Run a validator: it checks a node's ledger and cosigns it."""
    if join or name:
        from tangleway.cli.ledger.validator_key import join_as_validator

        files = [join_as_validator(*_name_and_invitation(name, join, others=files or config))]
    file = _single_file(files, config)
    if accept_copy:
        from tangleway.operations.networks.accepting import accept_validator_copy

        accept_validator_copy(file)
    code: int = import_module("tangleway.node.validator.__main__").main(["--config", str(file)])
    return code


def _name_and_invitation(
    name: str | None, join: Path | None, *, others: object
) -> tuple[str, Path]:
    if name is None or join is None or others:
        raise typer.BadParameter("give --name and --join together, and no settings file or ledger")
    return name, join


def _settings_files(files: list[Path] | None, config: list[Path] | None) -> list[Path]:
    """Return the settings files from the command line, given as arguments or with --config."""
    if paths := [*(files or ()), *(config or ())]:
        return paths
    raise typer.BadParameter("name the settings file", param_hint="FILE")


def _single_file(files: list[Path] | None, config: list[Path] | None) -> Path:
    """Return the single settings file of a process.

    If --config was given several times, the last one counts.
    """
    if len(paths := _settings_files(files, config and config[-1:])) == 1:
        return paths[0]
    raise typer.BadParameter("name only one settings file", param_hint="FILE")


def _agent_verb(verb: str, module: str) -> Callable[..., int]:
    """Create the verb that runs agents of one kind."""

    def command(files: Files = None, *, config: Several = None) -> int:
        return _run(verb, module, _settings_files(files, config))

    return command


def _seller_verb(verb: str, module: str) -> Callable[..., int]:
    """Create the verb that runs sellers of one kind, optionally with their own ledger."""

    def command(
        files: Files = None,
        *,
        config: Several = None,
        with_ledger: WithLedger = False,
        data: Data = None,
    ) -> int:
        if data is not None and not with_ledger:
            raise typer.BadParameter("only valid with --with-ledger", param_hint="--data")
        from tangleway.operations.sites.earlier_sales import earlier_folder, refuse_whole_sites

        paths = _settings_files(files, config)
        refuse_whole_sites(paths)
        folder = None if with_ledger else earlier_folder(paths)
        if not with_ledger and folder is None:
            return _run(verb, module, paths)
        from tangleway.operations.sites.local_ledger import run_site, run_without_ledger

        find_modules_here()
        if folder is not None:
            return run_without_ledger(verb, paths[0], folder)
        return run_site(verb, paths, data=data)

    return command


def _run_vehicle(
    files: Files = None,
    *,
    config: Several = None,
    again: Again = False,
    from_card: Annotated[
        Path | None,
        Option(metavar="CARD", help="Run nothing: write FILE, for a real car with this card."),
    ] = None,
    seller: Annotated[
        list[str] | None,
        Option(metavar="NAME", help="With --from-card: a seller that it may pay. Repeatable."),
    ] = None,
    plate: Annotated[str, Option(metavar="TEXT", help="With --from-card: its number plate.")] = "",
    source: Annotated[
        str,
        Option(
            metavar="NAME",
            help="With --from-card: gpsd (default), teslamate, evcc, home_assistant or mqtt.",
        ),
    ] = "",
) -> int:
    from tangleway.cli.running.real_cars import are_real_cars, run_cars, write_car_file

    if from_card is not None:
        file = _single_file(files, config) if files or config else Path("car.toml")
        write_car_file(
            file, card=from_card, sellers=seller or (), plate=plate, source=source or "gpsd"
        )
        return 0
    if seller or plate or source:
        raise typer.BadParameter("--seller, --plate and --source need --from-card")

    paths = _settings_files(files, config)
    if are_real_cars(paths):
        return run_cars(paths)
    options = ["--again"] if again else []
    return _run("vehicle", AGENT_PROGRAMS["vehicle"].module, paths, *options)


def _run_toll_gate(
    files: Files = None,
    *,
    config: Several = None,
    with_ledger: WithLedger = False,
    data: Data = None,
    name: JoinName = None,
    price: Price = None,
    location: LocationText = None,
    gantry: Annotated[
        bool, Option("--gantry", help="With --join: no barrier; cars pay without stopping.")
    ] = False,
    heading: Annotated[
        float | None,
        Option(metavar="DEGREES", help="With --join: the cars' direction; 0 is north, 90 is east."),
    ] = None,
    offline: Annotated[
        str | None,
        Option(
            metavar="AMOUNT",
            help="With --join: open for known cars while the node is down, up to this sum.",
        ),
    ] = None,
    join: JoinFile = None,
) -> int:
    if (gantry or offline) and not (join or name):
        raise typer.BadParameter(
            "--gantry and --offline need --name and --join; in a file of your own, write"
            " gantry = true or the table [offline]"
        )
    if join or name or price or location or heading is not None:
        from tangleway.operations.networks.toll_settings import TollOptions, join_as_toll_gate

        options = TollOptions(
            price=price, location=location, heading=heading, is_gantry=gantry, offline=offline
        )
        member = _name_and_invitation(name, join, others=files or config or with_ledger or data)
        files = [join_as_toll_gate(*member, options)]
    run = _seller_verb("toll", AGENT_PROGRAMS["toll"].module)
    return run(files, config=config, with_ledger=with_ledger, data=data)


def _run_car_park(
    files: Files = None,
    *,
    config: Several = None,
    with_ledger: WithLedger = False,
    data: Data = None,
    name: JoinName = None,
    price: Annotated[
        str | None, Option(metavar="AMOUNT", help="With --join: the price of an hour, like 2.")
    ] = None,
    bays: Annotated[
        int | None, Option(metavar="N", min=1, help="With --join: the number of bays.")
    ] = None,
    location: LocationText = None,
    join: JoinFile = None,
) -> int:
    if join or name or price or bays or location:
        from tangleway.operations.networks.parking_settings import join_as_car_park

        member = _name_and_invitation(name, join, others=files or config or with_ledger or data)
        files = [join_as_car_park(*member, price=price, bays=bays, location=location)]
    run = _seller_verb("parking", AGENT_PROGRAMS["parking"].module)
    return run(files, config=config, with_ledger=with_ledger, data=data)


for _verb, _program in AGENT_PROGRAMS.items():
    _example = f"Example: tangleway {_verb} {_program.example}"
    _command: Callable[..., int]
    if _verb == "toll":
        _command = _run_toll_gate
        _example = f"{_example} --with-ledger"
    elif _verb == "parking":
        _command = _run_car_park
        _example = f"{_example} --with-ledger"
    elif _program.has_site_ledger:
        _command = _seller_verb(_verb, _program.module)
        _example = f"{_example} --with-ledger"
    elif _verb == "vehicle":
        _command = _run_vehicle
    else:
        _command = _agent_verb(_verb, _program.module)
    verbs.command(_verb, help=_program.summary, epilog=_example)(_command)


def _run(process: str, module: str, configurations: list[Path], *options: str) -> int:
    """Run a process's module with its settings files, and return its exit code.

    Mistakes in the settings are reported here in one sentence; the process would log them as JSON.
    """
    from tangleway.settings import load

    find_modules_here()
    shape = settings_class(process)
    for path in configurations:
        if ledger := getattr(load(path, shape), "ledger", None):  # Only agents have this table.
            ledger.check_node_key()
    arguments = [word for path in configurations for word in ("--config", str(path))]
    code = import_module(module).main([*arguments, *options])
    return code if isinstance(code, int) else 0
