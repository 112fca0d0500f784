"""A dashboard that opens in the middle of a run ends with the run's own totals and warnings."""

import asyncio
import json

from tangleway.dashboard import HAPPENINGS_FILE
from tangleway.dashboard.drawing.scenario_lines import result_lines, scenario_bar
from tangleway.dashboard.drawing.signs import Signs
from tangleway.dashboard.headless import LiveViewer, targets_of
from tangleway.runtime import SystemClock
from tests.support.dashboard.page_text import text
from tests.support.patience import beside, until
from tests.support.processes.running_command import COMMAND

SCENARIO = """
title = "Tolls"
speed = 40
place = [{ name = "home", position_m = [0, 0] }, { name = "work", position_m = [1000, 0] }]
road = [{ ends = ["home", "work"] }]

[[charger]]
name = "charger"
place = "home"
outlets = 2
site_power_w = "22 kW"
pricing.tariff.elements = [{ kind = "energy", price = "0.40" }]

[[toll_gate]]
name = "bridge"
road = ["home", "work"]
at_m = 100
pricing.classes.car = "0.60"

[[vehicle]]
name = "anna"
place = "home"
funds = "0.30"
charge_percent = 10
itinerary = [{ step = "charge", energy_wh = "5 kWh", budget = "6.00" }]

[[vehicle]]
name = "ben"
place = "home"
funds = "5.00"
itinerary = [
    { step = "drive", to = "work" },
    { step = "drive", to = "home" },
    { step = "drive", to = "work" },
]
"""


async def test_dashboard_opened_mid_run_shows_earlier_purchases_and_warnings(tmp_path):
    (file := tmp_path / "tolls.toml").write_text(SCENARIO)
    folder, result_file = tmp_path / "run", tmp_path / "result.json"
    options = ("--headless", "--data", folder, "--json", result_file)
    run = await asyncio.create_subprocess_exec(COMMAND, "run", file, *options)

    def has_happened():
        events = path.read_text() if (path := folder / HAPPENINGS_FILE).exists() else ""
        return '"run.warning"' in events and '"amount":600000' in events

    try:
        await until(has_happened, "a toll and a warning")
        assert run.returncode is None
        viewer = LiveViewer(targets_of(folder), clock=SystemClock())
        async with beside(viewer.run()):
            await until(lambda: viewer.model.run.ended_us, "the end of the run")
        assert await run.wait() == 0
    finally:
        if run.returncode is None:
            run.terminate()
            await run.wait()

    model, result = viewer.model, json.loads(result_file.read_text())
    assert [each["paid"] for each in result["sessions"]] == [600_000] * 3
    rows = {(it.receipt, it.buyer, it.cost) for it in model.sessions.values() if not it.is_quote}
    assert rows == {(it["dialogue"][:12], it["buyer"], it["paid"]) for it in result["sessions"]}
    bar = text([scenario_bar(model, Signs(), playback_state="", columns=120)])
    assert "! 2 alerts (key 9)   3 purchases  1.80 tokens" in bar
    shown = " ".join(text(result_lines(model, Signs(), columns=60, rows=20)).split())
    assert "anna: gave up step 1 (charge): the cheapest offer" in shown
    assert "only 0.3 is left of the car's funds" in shown
    assert "bridge earned 1.80" in shown
    assert (model.agents["anna"].balance, model.agents["ben"].balance) == (300_000, 3_200_000)
    reasons = {each["reason"] for each in result["dialogues"] if each["buyer"] == "anna"}
    assert reasons == {"it costs more than is left of the car's funds"}
