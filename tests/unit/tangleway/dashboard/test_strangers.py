"""Whoever reaches the broker can say what he likes there: the dashboard shows it and goes on."""

from collections.abc import Iterator

import msgspec
import pytest

from tangleway.dashboard.app import PANES, DashboardApp
from tangleway.dashboard.drawing.spans import PageLink
from tangleway.dashboard.model import Model
from tangleway.dashboard.observed import AdvertSeen, AgentNews, Observation
from tests.support.dashboard.received import at, key, model_of
from tests.unit.tangleway.dashboard.still import StillViewer, picture

HUGE = 10**400
"""JSON has it, and no float."""

CLIPBOARD = "\x1b]52;c;AAAA\x07"
"""A terminal that is told this changes its clipboard."""

ODD: tuple[object, ...] = (
    HUGE,
    -HUGE,
    2**63,
    1e308,
    -1,
    0,
    True,
    None,
    "7" * 999,
    CLIPBOARD,
    [[]],
    [1e308] * 2,
    {},
)
"""Values that JSON has, and that nobody expects."""

FIELDS = {
    "vehicle": "doing activity position_m speed_kmh charge_percent story_s at_us",
    "seller": "outlets power_w bays bays_total faults paid at_us",
    "session": "service quantity billed vouched paid counters slice state reason transactions unit",
}
"""What is read of each kind of news."""

BODY = "index amount total energy_wh time_s power_w_max hold transaction terms reason service"
"""What is read of messages."""

PERFORMATIVES = "cfp propose counter accept confirm start meter voucher receipt refuse"


def reported(number: int, role: str, kind: str, *, fields: dict[str, object]) -> AgentNews:
    """Return what one of the strangers tells."""
    return AgentNews(
        at_us=at(number), role=role, agent=f"{role}-{number}", kind=kind, fields=fields
    )


def strange() -> Iterator[Observation]:
    """Yield news of every kind, from everybody, in which all that is read is odd."""
    for number, odd in enumerate(ODD):
        talk = {"dialogue": f"{number:032x}", "role": "buyer", "partner": key("berta")}
        for role in ("vehicle", "charger", "car_park", "toll"):
            for kind, names in FIELDS.items():
                yield reported(
                    number, role, kind, fields={**dict.fromkeys(names.split(), odd), **talk}
                )
        prices = {"prices": dict.fromkeys(("energy", "time", "flat"), odd)}
        for index, name in enumerate(PERFORMATIVES.split()):
            said = {"way": "sent", "number": index, "performative": name, "at_us": odd}
            body = {**dict.fromkeys(BODY.split(), odd), **prices}
            yield reported(number, "vehicle", "said", fields={**talk, **said, "body": body})
    for far_m in (1e308, -1e308):
        yield AdvertSeen(
            at_us=at(20), role="toll", agent="far away", key="", position_m=(far_m, far_m)
        )


@pytest.mark.heavy
async def test_hostile_telemetry_yields_only_printable_text_on_all_screens_and_pages() -> None:
    model = model_of(*strange())
    app = DashboardApp(StillViewer(model))
    async with app.run_test(size=(100, 40)) as pilot:
        for number in range(1, len(PANES) + 1):
            await pilot.press(str(number))
            assert picture(app).replace("\n", "").isprintable()
        for link in (
            *(PageLink("agent", name) for name in model.agents),
            *(PageLink("session", name) for name in model.sessions),
        ):
            app.open(link)
            await pilot.pause()
            assert picture(app).replace("\n", "").isprintable()
    assert msgspec.json.decode(msgspec.json.encode(model), type=Model).agents.keys()


@pytest.mark.heavy
async def test_agent_names_are_not_parsed_as_textual_markup() -> None:
    name = "[/nobody]"
    news = AgentNews(
        at_us=at(0), role="vehicle", agent=name, kind="vehicle", fields={"doing": name}
    )
    app = DashboardApp(StillViewer(model_of(news)), start="agents")
    async with app.run_test(size=(100, 40), notifications=True) as pilot:
        await pilot.press("y")
        await pilot.pause()
        assert f"clipboard: {name}" in picture(app)
        await pilot.press("colon", *"nobody")
        await pilot.pause()
        await app.workers.wait_for_complete()
        await pilot.pause()
        assert name in picture(app)
