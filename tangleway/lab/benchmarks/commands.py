"""The benchmark of starts: the processor time of short commands, which mostly load modules."""

import asyncio
import sys
import tempfile
from functools import partial
from pathlib import Path

from tangleway.lab.benchmarks import past_sales
from tangleway.lab.benchmarks.charging_site import TANGLEWAY
from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.report import Result
from tangleway.lab.benchmarks.rounds import Rounds
from tangleway.lab.benchmarks.timed_programs import timed_program

SESSIONS = 280

SCRIPT = """
import tangleway as tw
cars = {"count": 4, "itinerary": [{"step": "charge", "energy_wh": "11 kWh"}]}
tw.simulate({"charger": [{"outlets": 2, "price": "0.40"}], "vehicle": [cars]})
"""
"""The README's first script."""

REFERENCE = (sys.executable, "-c", "import numpy")


def run(options: Options) -> list[Result]:
    """Run each command in the folder of a running site, beside a Python that imports NumPy.

    Returns:
        ``commands.scenarios_s``, ``commands.replay_s``, ``commands.site_show_s``,
        ``commands.receipt_s`` and ``commands.script_s``.

    Raises:
        CheckFailedError: A command has failed.
    """
    with (
        tempfile.TemporaryDirectory(dir=options.folder, prefix="tangleway-bench-") as name,
        past_sales.running_site(folder := Path(name).resolve()),
    ):
        options.progress(0, options.runs, "preparing the commands")
        commands = _prepared_commands(folder)
        rounds = {figure: Rounds[float]() for figure in commands}
        seconds = partial(_processor_s, folder)
        for done in range(options.runs):
            options.progress(done, options.runs, "running each command")
            for figure, command in commands.items():
                rounds[figure].measure(partial(seconds, command), partial(seconds, REFERENCE))
    options.progress(options.runs, options.runs, "done")
    return [
        each.result(f"commands.{figure}", unit="s", peer_name="importing NumPy")
        for figure, each in rounds.items()
    ]


def _prepared_commands(folder: Path) -> dict[str, tuple[str, ...]]:
    """Make a sale and tables for a replay at a running site; return the commands by figure."""
    asyncio.run(past_sales.buy(folder, (1_000,)))
    receipt = next(folder.glob("data/receipts/*.json"))
    rows = (
        f"2027-01-{1 + number % 28:02} {7 + number % 5:02}:00,"
        f"2027-01-{1 + number % 28:02} {14 + number % 7}:30,{5 + number % 23}\n"
        for number in range(SESSIONS)
    )
    (folder / "sessions.csv").write_text("arrival,departure,kwh\n" + "".join(rows), "utf-8")
    prices = (
        f"2027-01-{day:02} {hour:02}:00,0.{20 + hour}\n"
        for day in range(1, 31)
        for hour in range(24)
    )
    (folder / "prices.csv").write_text("time,EUR/kWh\n" + "".join(prices), "utf-8")
    replay = ("sessions.csv", "--prices=prices.csv", "--limit=60kW", "--tariff=0.50")
    return {
        "scenarios_s": (*TANGLEWAY, "scenarios"),
        "replay_s": (*TANGLEWAY, "sessions", "replay", *replay),
        "site_show_s": (*TANGLEWAY, "site", "show", "."),
        "receipt_s": (*TANGLEWAY, "receipt", "verify", str(receipt), "--policy=data/policy.toml"),
        "script_s": (sys.executable, "-c", SCRIPT),
    }


def _processor_s(folder: Path, command: tuple[str, ...]) -> float:
    return timed_program(command, folder).processor_s
