"""Code that runs in simulations gets its clock and its randomness as arguments."""

from pathlib import PurePath

import pytest

from tangleway.basics.add_ons import ADD_ONS
from tests.architecture.ambient import ambient
from tests.support.project import ROOT, folder_of, sources

SIMULATED = (
    "ledger_core",
    "tangleway.negotiation",
    "tangleway.runtime",
    "vehicle_agent",
    "charger_agent",
    "parking_agent",
    "tangleway.lab.fakes",
)
"""The packages that run both live and in simulations."""

IN_AGENTS = [
    ROOT / f"{folder_of(module)}.py"
    for parts in ADD_ONS.values()
    for part, module in parts.items()
    if part in {"charger", "vehicle"}
]
"""The extras' modules that run inside these packages' agents."""

ALLOWED = {
    "ledger_core/engines/compiled_code.py": "the cache deletes compiled code by its age",
    "tangleway/extras/till/token_store.py": "`sleep(0)` only lets other tasks run",
    "tangleway/runtime/clock.py": "the clock itself",
    "tangleway/runtime/runtime.py": "secret ids are the default, and simulations pass their own",
}
"""Files that may use the real clock or global randomness, each with the reason."""


def test_simulated_code_uses_no_real_clock_or_global_randomness() -> None:
    """Otherwise a simulation would not be repeatable."""
    findings = [
        str(finding)
        for path in (*sources(*SIMULATED), *IN_AGENTS)
        for finding in ambient(path.relative_to(ROOT), path.read_text("utf-8"))
        if finding.path not in ALLOWED
    ]
    if findings:
        pytest.fail("\n".join(findings), pytrace=False)


@pytest.mark.parametrize(
    ("text", "name"),
    [
        ("import time\ntime.time()", "time.time"),
        ("from time import monotonic as now\nnow()", "time.monotonic"),
        ("import datetime as dt\ndt.datetime.now(dt.UTC)", "datetime.datetime.now"),
        ("from datetime import datetime\ndatetime.now()", "datetime.datetime.now"),
        ("import random\nrandom.random()", "random.random"),
        ("import numpy as np\nnp.random.default_rng()", "numpy.random.default_rng"),
        ("import secrets\nsecrets.token_bytes(8)", "secrets.token_bytes"),
        ("import os\nfield(default_factory=os.urandom)", "os.urandom"),
        ("import asyncio\nasyncio.sleep(1)", "asyncio.sleep"),
    ],
)
def test_checker_finds_real_clocks_and_global_randomness(text: str, name: str) -> None:
    """The checker finds each such call, under any import alias."""
    [finding] = ambient(PurePath("vehicle_agent/simulated/agent.py"), text)
    assert (finding.line, finding.what.split(":")[0]) == (2, name)


@pytest.mark.parametrize(
    "text",
    [
        "import random\ndef choose(chance: random.Random) -> float:\n    return chance.random()",
        "def wait(clock):\n    clock.sleep(1)\n    return clock.time()",
        "from datetime import timedelta\ntimedelta(seconds=1)",
        "import time\ntime.strftime",
    ],
)
def test_checker_accepts_injected_clocks_and_generators(text: str) -> None:
    """A clock or generator that is passed in is allowed."""
    assert ambient(PurePath("vehicle_agent/simulated/agent.py"), text) == []
