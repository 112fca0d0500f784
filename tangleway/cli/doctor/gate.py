"""The verb `doctor gate`: checks the lanes of a car park or a toll gate with their installer."""

import asyncio
import logging
import os
import random
import signal
from collections.abc import Callable
from contextlib import AsyncExitStack, suppress
from pathlib import Path
from typing import Annotated

import msgspec
import structlog
import typer

from charger_agent import Check, CheckVerdict
from ledger_core import CheckFailedError, InputError, UnavailableError
from parking_agent import BarrierSettings, DevicePorts, ParkingSettings, TollSettings
from tangleway.basics.daemon_executor import SerialDaemonExecutor
from tangleway.basics.terminal_lines import remark, say, say_json
from tangleway.cli.arguments.options import Json
from tangleway.cli.doctor.charger import MARKS, SCHEMA
from tangleway.cli.doctor.lane_checks import Ask, LaneCheckup, check_lanes
from tangleway.operations.folders.in_use import is_journal_in_use
from tangleway.operations.folders.site_folder import site_folder
from tangleway.operations.processes.own_modules import find_modules_here
from tangleway.operations.sites.gates import FoundGate, find_gates
from tangleway.operations.sites.layout import whole_site
from tangleway.operations.sites.open_sales import open_sales
from tangleway.runtime import BrokerUnavailableError, SystemClock, local_broker

ANSWERS = {"y": True, "yes": True, "n": False, "no": False, "s": None, "skip": None}

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(
    epilog="Example: tangleway doctor gate exit. Exit codes: 0 no check failed, 3 a device is"
    " offline, 6 a check failed."
)
def gate(
    barrier: Annotated[
        str, typer.Argument(metavar="[BARRIER]", help="Check only this barrier or lane.")
    ] = "",
    *,
    config: Annotated[
        Path, typer.Option(metavar="FILE", help="The site's settings file, or its folder.")
    ] = Path(),
    json: Json = False,
) -> int:
    """Check the barriers, loops and cameras of a car park or toll gate.

    Stand where you can see the barriers, have a car ready, and answer each question with y, n, or s
    to skip its check. No barrier is opened without your yes. The relays get their old settings back
    afterwards. While a driver who has paid needs a barrier, its checks are skipped.
    """
    # Logs stay off the terminal: the table has all that matters.
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.CRITICAL))
    config = config.absolute()
    layout = whole_site(config)
    if layout is not None:
        os.chdir(layout.folder)  # Drivers look there for their files and modules.
        for warning in layout.ignored_key_warnings():
            remark(f"tangleway: WARNING: {warning}")
    find_modules_here()
    found = find_gates(config)
    lanes = _new_lanes(found, only=barrier, report=(lambda _: None) if json else _show)

    if layout is not None and layout.table.get("emulated"):
        remark("Emulated devices answer only while the site runs; `site drive` moves their cars.")
    has_own_broker = layout.has_own_ledger if layout else site_folder(found[0].settings_file)
    ports = [found[0].settings.broker.port] if has_own_broker else []
    asyncio.run(_check(lanes, broker_ports=ports, is_quiet=json))

    verdicts = [check.verdict for lane in lanes for check in lane.checks]
    code = UnavailableError.exit_code if CheckVerdict.AWAY in verdicts else 0
    code = CheckFailedError.exit_code if CheckVerdict.FAILED in verdicts else code
    if json:
        listed = [
            {"barrier": each.name, "driver": each.settings.driver, "checks": each.checks}
            for each in lanes
        ]
        document = {"schema": SCHEMA, "noun": "gate", "name": found[0].name, "ok": code == 0}
        say_json(document | {"barriers": msgspec.to_builtins(listed)}, indent=2)
    else:
        say(_conclusion(verdicts))
    return code


def _barriers_of(settings: ParkingSettings | TollSettings) -> dict[str, BarrierSettings]:
    if isinstance(settings, TollSettings):
        return {"gate": settings.gate}
    return settings.ways_in | settings.ways_out


def _new_lanes(
    found: list[FoundGate], *, only: str, report: Callable[[Check], None]
) -> list[LaneCheckup]:
    """Return the lanes with real devices; all of them if `only` is empty.

    Raises:
        InputError: There is no such lane, or its options are invalid.
    """
    ports = DevicePorts(clock=SystemClock(), random=random.SystemRandom())
    terminal = _terminal_questions()
    names = []
    lanes = []
    for each in found:
        ask = _yielding_to_drivers(terminal, each)
        exits = each.settings.ways_out if isinstance(each.settings, ParkingSettings) else {}
        for name, barrier in _barriers_of(each.settings).items():
            names.append(name)
            is_real = barrier.driver != "simulated" or barrier.sensor or barrier.camera
            if is_real and only in ("", name):
                is_exit = name in exits
                lanes.append(
                    LaneCheckup(name, barrier, ports, is_exit=is_exit, ask=ask, report=report)
                )
    if only and only not in names:
        raise InputError(f"there is no barrier {only!r}: name one of {', '.join(names)}")
    if not lanes:
        raise InputError(
            f"{only or 'each barrier'} is simulated, so there is nothing to check: set its driver"
            f" in {found[0].settings_file}"
        )
    return lanes


async def _check(lanes: list[LaneCheckup], *, broker_ports: list[int], is_quiet: bool) -> None:
    """Check the lanes. A site's own broker stops with the site, so start it here."""
    # So that the relays are restored after `kill` or a lost terminal, as after Ctrl+C.
    with suppress(RuntimeError, AttributeError):  # Only on Unix, and in the main thread.
        for each in (signal.SIGTERM, signal.SIGHUP):
            asyncio.get_running_loop().add_signal_handler(each, signal.raise_signal, signal.SIGINT)

    def announce(lane: LaneCheckup) -> None:
        (remark if is_quiet else say)(f"{lane.name} ({lane.settings.driver})")

    async with AsyncExitStack() as running:
        for port in broker_ports:
            with suppress(BrokerUnavailableError):  # It runs already.
                await running.enter_async_context(local_broker(port))
        await check_lanes(lanes, announce=announce)


def _yielding_to_drivers(ask: Ask, seller: FoundGate) -> Ask:
    """Skip questions while a paid driver needs a barrier, whose opening a test could take."""

    def is_driver_waiting() -> bool:
        if not is_journal_in_use(seller.journal):
            return False
        return open_sales(seller.journal, now_us=SystemClock().now_us()).at_barriers

    async def ask_unless_waiting(question: str) -> bool | None:
        answer = None if is_driver_waiting() else await ask(question)
        if is_driver_waiting():
            remark(f"  {'':8}a driver has paid at {seller.name}: repeat this when that car is out")
            return None
        return answer

    return ask_unless_waiting


def _terminal_questions() -> Ask:
    """Return a function that asks on the terminal, while the devices stay connected."""
    reader = SerialDaemonExecutor()

    async def ask(question: str) -> bool | None:
        while True:
            remark(f"  {'?':8}{question} [y/n/s] ", end="")
            line = await asyncio.wrap_future(reader.submit(_read_line))
            if not line or not os.isatty(0):
                remark(line.strip())
            answer = line.strip().lower() if line else "skip"
            if answer in ANSWERS:
                return ANSWERS[answer]

    return ask


def _read_line() -> str:
    """Return a line of standard input; empty at its end.

    A thread that waits in `sys.stdin` holds a lock that the interpreter needs when it exits.
    """
    line = b""
    with suppress(OSError):
        while not line.endswith(b"\n") and (byte := os.read(0, 1)):
            line += byte
    return line.decode(errors="replace")


def _show(check: Check) -> None:
    say(f"  {MARKS[check.verdict]:8}{check.name:11} {check.text}")


def _conclusion(verdicts: list[CheckVerdict]) -> str:
    problems = verdicts.count(CheckVerdict.FAILED) + verdicts.count(CheckVerdict.AWAY)
    if problems:
        return f"Not ready: {problems} problem{'' if problems == 1 else 's'}."
    if skipped := verdicts.count(CheckVerdict.SKIPPED):
        return f"No problem so far, but {skipped} of the checks had to be skipped."
    return "All checks passed. Test each barrier's safety loop yourself: the site cannot see it."
