"""The first picture comes before all that takes long to load."""

import asyncio
import subprocess
import sys

import pytest

import ledger_core
from tangleway.dashboard.app import DashboardApp
from tangleway.dashboard.errors import RunFolderError
from tangleway.dashboard.model import take
from tangleway.dashboard.model.amounts import TOKEN
from tangleway.dashboard.observed import RunEnded
from tangleway.dashboard.viewer import OpeningViewer, Viewer
from tests.support.dashboard.observed_town import town
from tests.support.dashboard.received import began, model_of
from tests.unit.tangleway.dashboard.still import StillViewer, picture

LATER = {
    "tangleway.runtime",
    "ledger_core.records",
    "tangleway.node",
    "tangleway.negotiation.messages",
    "numpy",
    "tangleway.basics.workbooks",
    "zmq",
}
"""Modules that only feeds and exports need."""


@pytest.mark.heavy
def test_importing_the_screens_loads_no_network_or_crypto_modules() -> None:
    code = "import sys, tangleway.dashboard.terminal; print(*sys.modules)"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert not LATER & set(done.stdout.split())


def test_dashboard_and_ledger_use_the_same_number_of_base_units_per_token() -> None:
    assert TOKEN == ledger_core.TOKEN


@pytest.mark.heavy
async def test_keys_pressed_while_loading_are_harmless_and_data_appears_once_loaded() -> None:
    made = asyncio.Event()
    loop = asyncio.get_running_loop()

    def opening() -> Viewer:
        asyncio.run_coroutine_threadsafe(made.wait(), loop).result()
        return StillViewer(town())

    app = DashboardApp(OpeningViewer(opening))
    async with app.run_test(size=(80, 24)) as pilot:
        for key in ("space", "left_square_bracket", "right_parenthesis", "a"):
            await pilot.press(key)
        assert "Rush hour" not in picture(app)
        made.set()
        while isinstance(app.viewer, OpeningViewer):
            await pilot.pause()
        app.update_content()
        await pilot.pause()
        assert "Rush hour" in picture(app)


@pytest.mark.heavy
async def test_error_while_opening_the_viewer_exits_with_code_2() -> None:

    def opening() -> Viewer:
        raise RunFolderError("no run")

    app = DashboardApp(OpeningViewer(opening))
    async with app.run_test(size=(80, 24)) as pilot:
        while app.fault is None:
            await pilot.pause()
    assert (str(app.fault), app.return_value) == ("no run", 2)


@pytest.mark.heavy
async def test_newer_run_replaces_a_finished_one_unless_a_detail_page_is_open() -> None:
    over, coming = town(), [StillViewer(model_of(began()))]
    app = DashboardApp(StillViewer(over), newer=lambda: coming.pop() if coming else None)
    async with app.run_test(size=(80, 24)) as pilot:
        await pilot.press("3", "enter")
        take(over, RunEnded(at_us=over.now_us, ok=True, text="all 11 checks hold"))
        await app._switch_to_newer_run()
        assert coming
        await pilot.press("escape")
        await app._switch_to_newer_run()
        app.update_content()
        await pilot.pause()
        assert not coming
        assert "agents 0/2" in picture(app)
