"""Every screen as text, at two sizes, in each state that its sources can be in.

After a change that is wanted, `python -m tests.unit.tangleway.dashboard.test_pictures` draws all of
them anew: look at each difference before it is committed.
"""

import asyncio
from collections.abc import Callable
from pathlib import Path

import pytest

from ledger_core import Currency, using_currency
from tangleway.dashboard.app import PANES, DashboardApp
from tangleway.dashboard.model import Model, advance, new_model
from tests.support.dashboard.observed_town import SOURCES, town
from tests.support.dashboard.received import BEGIN_US, at
from tests.support.patience import until
from tests.unit.tangleway.dashboard.evening_site import HISTORY, SALES, VIEW
from tests.unit.tangleway.dashboard.still import StillViewer, picture
from tests.unit.tangleway.dashboard.still_gates import CAR_PARK, GANTRY, gates_app
from tests.unit.tangleway.dashboard.still_site import settled_picture, site_app

GOLDEN = Path(__file__).with_name("golden")
"""Where the pictures are."""

SIZES = ((80, 24), (120, 40))
"""The terminals: the least that all of it has to fit, and a usual one."""

SITE_PICTURES = {
    "site_80x24.txt": ((80, 24), False),
    "site_120x35.txt": ((120, 35), False),
    "site_ascii_120x35.txt": ((120, 35), True),
}
"""The size of each picture of a site's overview, and whether it is in ASCII."""

GATE_PICTURES = {
    "car_park_overview_80x24.txt": ((80, 24), [CAR_PARK], {}),
    "car_park_80x24.txt": ((80, 24), [CAR_PARK], {"start": "parking"}),
    "gantry_overview_80x24.txt": ((80, 24), [GANTRY], {}),
    "gantry_80x24.txt": ((80, 24), [GANTRY], {"start": "toll"}),
    "all_services_80x24.txt": ((80, 24), [CAR_PARK, GANTRY], {"has_outlets": True}),
    "all_services_140x40.txt": ((140, 40), [CAR_PARK, GANTRY], {"has_outlets": True}),
}
"""The size of each picture with barriers, its sellers, and the dashboard's options."""


def empty() -> Model:
    """Return what a viewer knows that nobody has told anything."""
    model = new_model(BEGIN_US, sources=SOURCES)
    advance(model, at(7))
    return model


def replayed() -> Model:
    """Return what a recording shows."""
    model = town()
    model.replayed = True
    return model


STATES: dict[str, tuple[Callable[[], Model], str]] = {
    "live": (town, ""),
    "lost": (lambda: town(is_lost=True), ""),
    "empty": (empty, ""),
    "replay": (replayed, "REPLAY x4 01:21/10:00"),
}
"""The model of each state, and how the viewer says that it plays."""


async def draw(state: str, columns: int, lines: int) -> dict[str, str]:
    """Return the picture of each screen, by the name of its file.

    Args:
        state: In which state the sources are.
        columns: The terminal's width.
        lines: Its height.
    """
    model, words = STATES[state]
    app = DashboardApp(StillViewer(model(), words=words))
    drawn = {}
    async with app.run_test(size=(columns, lines)) as pilot:
        for number, pane in enumerate(PANES, 1):
            await pilot.press(str(number))
            if pane.NAME == "sessions":
                await pilot.press("down")  # The second sale has a diagram.
            drawn[f"{pane.NAME}_{state}_{columns}x{lines}.txt"] = await settled_picture(pilot)
    return drawn


@pytest.mark.heavy
@pytest.mark.parametrize("size", SIZES, ids=lambda size: "x".join(map(str, size)))
@pytest.mark.parametrize("state", STATES)
async def test_every_screen_matches_its_golden_file(state: str, size: tuple[int, int]) -> None:
    for name, seen in (await draw(state, *size)).items():
        assert seen == (GOLDEN / name).read_text("utf-8"), name


async def draw_site(name: str) -> str:
    size, is_ascii = SITE_PICTURES[name]
    app = site_app(VIEW, HISTORY, sales=SALES, ascii=is_ascii)
    with using_currency(Currency("EUR")):
        async with app.run_test(size=size) as pilot:
            await until(lambda: "planned" in picture(app), "the chart")
            await until(lambda: app.viewer.shown.booked and app.viewer.shown.sessions, "the sales")
            return await settled_picture(pilot)


@pytest.mark.heavy
@pytest.mark.parametrize("name", SITE_PICTURES)
async def test_site_screens_match_their_golden_files(name: str) -> None:
    assert await draw_site(name) == (GOLDEN / name).read_text("utf-8")


async def draw_gates(name: str) -> str:
    size, views, options = GATE_PICTURES[name]
    app = gates_app(*views, **options)
    with using_currency(Currency("EUR")):
        async with app.run_test(size=size) as pilot:
            await until(lambda: app.viewer.shown.booked, "the sales")
            await until(lambda: all(each.view for each in app._gates), "the sellers' answers")
            if app._site is not None:
                await until(lambda: app.viewer.shown.sessions, "the site's answer")
            return await settled_picture(pilot)


@pytest.mark.heavy
@pytest.mark.parametrize("name", GATE_PICTURES)
async def test_car_park_and_gate_screens_match_their_golden_files(name: str) -> None:
    assert await draw_gates(name) == (GOLDEN / name).read_text("utf-8")


def test_every_golden_file_belongs_to_an_existing_screen() -> None:
    wanted = {
        f"{pane.NAME}_{state}_{w}x{h}.txt" for pane in PANES for state in STATES for w, h in SIZES
    }
    assert {path.name for path in GOLDEN.iterdir()} == {*wanted, *SITE_PICTURES, *GATE_PICTURES}


async def _draw_all() -> None:
    """Draw all pictures anew."""
    for old in GOLDEN.glob("*.txt"):
        old.unlink()
    for name in SITE_PICTURES:
        (GOLDEN / name).write_text(await draw_site(name), "utf-8")
    for name in GATE_PICTURES:
        (GOLDEN / name).write_text(await draw_gates(name), "utf-8")
    for state in STATES:
        for size in SIZES:
            for name, seen in (await draw(state, *size)).items():
                (GOLDEN / name).write_text(seen, "utf-8")


if __name__ == "__main__":
    asyncio.run(_draw_all())
