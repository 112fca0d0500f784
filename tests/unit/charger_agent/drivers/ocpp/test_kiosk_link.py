"""Which car a station's card or car id can mean, as the site tells the kiosk."""

from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import msgspec
import pytest
import structlog

from charger_agent import SharedParts
from charger_agent.drivers.ocpp.transactions import card_starts, kiosk_link
from tangleway.runtime import SystemClock, serve_operator_socket
from tests.support.ocpp.socket_point import TOKEN, Point, open_driver, point_at
from tests.support.patience import until

CARD, CAR = "04656B82EB2CDD", "VID:001122AABBCC"

UNLUCKY_CAR, OUTAGE = "VID:FFFFFFFFFFFF", b'{"error": "no ledger", "is_outage": true}'
"""A car, and what the kiosk always answers to its id."""

SLOW_CARD = "0123"
"""The kiosk answers this id only when the test sets `is_answered` in its message."""


@pytest.fixture(autouse=True)
def no_wait_for_cables(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(kiosk_link, "STATUS_DELAY_S", 0.0)


@pytest.fixture(autouse=True)
def no_starts_by_the_station(monkeypatch: pytest.MonkeyPatch) -> None:
    """Leave each id to the link, as at a station that only the agent can start."""
    monkeypatch.setattr(card_starts.CardStarts, "_may_start_itself", False)


@pytest.fixture
def ids() -> list[dict[str, Any]]:
    """Return what the kiosk has been told."""
    return []


@asynccontextmanager
async def station(
    folder: Path, ids: list[dict[str, Any]], *, paid: int = 0, configured: int = 0, **states: str
) -> AsyncIterator[Point]:
    """Run a station and a kiosk for the length of a block; outlets 1 and 2 are the agent's.

    Args:
        folder: Where the kiosk's socket is.
        ids: Gets what the kiosk is told.
        paid: The outlet that is sold; 0 for none.
        configured: The number of connectors in the station's configuration; 0 if it tells none.
        **states: The states of the connectors `c1`, `c2` and so on.
    """

    async def answer(question: bytes, _user: int) -> bytes:
        ids.append(msgspec.json.decode(question))
        await until(lambda: ids[-1]["token"] != SLOW_CARD or "is_answered" in ids[-1], "its turn")
        return OUTAGE if ids[-1]["token"] == UNLUCKY_CAR else b"{}"

    path, shared = folder / "kiosk.sock", SharedParts()
    log = structlog.get_logger()
    async with AsyncExitStack() as stack:
        await stack.enter_async_context(
            serve_operator_socket(path, answer, clock=SystemClock(), log=log)
        )
        outlets = [
            await stack.enter_async_context(
                open_driver(shared=shared, connector=number, kiosk=str(path))
            )
            for number in (1, 2)
            if f"c{number}" in states
        ]
        point = await stack.enter_async_context(point_at(outlets[0]))
        for name, status in states.items():
            await point.say(
                "StatusNotification",
                connectorId=int(name.removeprefix("c")),
                errorCode="NoError",
                status=status,
            )
        if configured:
            row = {"key": "NumberOfConnectors", "value": str(configured), "readonly": True}
            point.says["GetConfiguration"] = {"configurationKey": [row]}
            await outlets[0]._station.provisioning.wait_until_done()
        if paid:
            await outlets[paid - 1].begin(TOKEN)
        yield point


@pytest.mark.parametrize(
    ("token", "states", "is_certain"),
    [
        (CARD, {"c1": "Preparing"}, True),
        (CARD, {"c1": "Preparing", "c2": "Available"}, False),
        (CARD, {"c1": "Preparing", "c2": "Charging", "paid": 2}, False),
        (CARD, {"c1": "Preparing", "c3": "Available"}, False),
        (CARD, {"c1": "Preparing", "configured": 2}, False),
        (CAR, {"c1": "Preparing", "c2": "Available"}, True),
        (CAR, {"c1": "Preparing", "c2": "Charging", "paid": 2}, False),
        (CAR, {"c1": "Preparing", "c2": "Faulted"}, False),
        (CAR, {"c1": "Preparing", "c3": "Available"}, False),
    ],
)
async def test_id_tag_is_matched_to_an_outlet_with_certainty_only_if_one_car_is_possible(
    tmp_path: Path, ids: list[dict[str, Any]], token: str, states: Any, *, is_certain: bool
) -> None:
    """A card's owner may have to plug in yet, or may have a car that is paid for otherwise."""
    async with station(tmp_path, ids, **states) as point:
        await point.say("Authorize", idTag=token)
        await until(lambda: ids, "the id")
    assert (ids[0]["outlets"], ids[0]["is_certain"]) == (["bay 1"], is_certain)


@pytest.mark.parametrize(
    ("number", "states", "outlets"),
    [
        (1, {"c1": "Preparing", "c2": "Available"}, ["bay 1"]),
        (3, {"c1": "Preparing", "c3": "Preparing"}, []),
    ],
)
async def test_start_with_an_rfid_card_does_not_identify_the_car_with_certainty(
    tmp_path: Path, ids: list[dict[str, Any]], number: int, states: Any, outlets: list[str]
) -> None:
    """The station has started without asking, where a cable was; that may be a neighbour's."""
    async with station(tmp_path, ids, **states) as point:
        now = {"timestamp": "2026-03-01T10:00:00Z"}
        begun = await point.say(
            "StartTransaction", connectorId=number, idTag=CARD, meterStart=0, **now
        )
        end = {"transactionId": begun["transactionId"], "reason": "DeAuthorized"}
        await point.say("StopTransaction", meterStop=0, **end, **now)
        await until(lambda: ids, "the id")
    assert (ids[0]["outlets"], ids[0]["is_certain"]) == (outlets, False)


async def test_start_with_an_autocharge_id_identifies_the_car_with_certainty(
    tmp_path: Path, ids: list[dict[str, Any]]
) -> None:
    """The id has come through this outlet's cable, so its driver needs no phone."""
    async with station(tmp_path, ids, c1="Preparing", c2="Preparing") as point:
        now = {"timestamp": datetime.now(UTC).isoformat()}
        begun = await point.say("StartTransaction", connectorId=2, idTag=CAR, meterStart=0, **now)
        end = {"transactionId": begun["transactionId"], "reason": "DeAuthorized"}
        await point.say("StopTransaction", meterStop=0, **end, **now)
        await until(lambda: ids, "the id")
    assert (ids[0]["outlets"], ids[0]["is_certain"]) == (["bay 2"], True)


async def test_kiosk_is_told_that_an_outlets_car_has_already_charged_until_that_car_leaves(
    tmp_path: Path, ids: list[dict[str, Any]]
) -> None:
    """It may stay for hours, and is not the car of somebody who wants to pay now."""
    async with station(tmp_path, ids, paid=1, c1="Preparing") as point:
        now = datetime.now(UTC).isoformat()
        begun = await point.start(at=now)
        await point.state("Charging")
        end = {"transactionId": begun["transactionId"], "timestamp": now, "meterStop": 1_009}
        await point.say("StopTransaction", **end)
        await point.state("Finishing")
        await point.say("Authorize", idTag=CARD)
        await point.state("Available")
        await point.state("Preparing")
        await point.say("Authorize", idTag=CARD)
        await until(lambda: len(ids) > 1, "both ids")
    assert [each["served"] for each in ids] == [["bay 1"], []]


async def test_id_tag_is_sent_to_the_kiosk_with_the_time_since_each_plug_in(
    tmp_path: Path, ids: list[dict[str, Any]]
) -> None:
    """A stranger may already pay for the car of the card's owner."""
    async with station(tmp_path, ids, paid=2, c1="Available", c2="Charging") as point:
        await point.say("Authorize", idTag=CARD)
        await until(lambda: ids, "the id")
    assert list(ids[0]["plugged_before_s"]) == ["bay 2"]
    assert 0 <= ids[0]["plugged_before_s"]["bay 2"] < 60


async def test_autocharge_id_is_resent_to_an_unavailable_kiosk_until_the_car_leaves(
    tmp_path: Path, ids: list[dict[str, Any]], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its driver has walked away. The next car must not charge with this id."""
    monkeypatch.setattr(kiosk_link, "RETRY_S", 0.01)
    tasks, process = set(), kiosk_link.KioskLink.process_request

    def note_tasks(link: kiosk_link.KioskLink, *request: Any, **more: Any) -> None:
        process(link, *request, **more)
        tasks.update(link._sending.values())

    monkeypatch.setattr(kiosk_link.KioskLink, "process_request", note_tasks)
    async with station(tmp_path, ids, c1="Preparing") as point:
        await point.say("Authorize", idTag=UNLUCKY_CAR)
        await until(lambda: len(ids) > 2, "the id, again and again")
        (sending,) = tasks

        await point.state("Available")
        await point.state("Preparing")
        await until(sending.done, "the end of the attempts")


async def test_autocharge_id_is_still_resent_if_somebody_else_pays_for_the_outlet(
    tmp_path: Path, ids: list[dict[str, Any]], monkeypatch: pytest.MonkeyPatch
) -> None:
    """That payer may be a stranger, who stops when the id is forgotten."""
    monkeypatch.setattr(kiosk_link, "RETRY_S", 0.01)
    async with station(tmp_path, ids, paid=1, c1="Preparing") as point:
        await point.say("Authorize", idTag=UNLUCKY_CAR)
        await until(lambda: len(ids) > 2, "the id, again and again")
        assert ids[-1]["outlets"] == []


async def test_autocharge_id_is_still_resent_after_another_car_plugs_in_at_a_paid_outlet(
    tmp_path: Path, ids: list[dict[str, Any]], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Both ids come with the same unpaid outlet, but only the first has come through its cable."""
    monkeypatch.setattr(kiosk_link, "RETRY_S", 0.01)
    async with station(tmp_path, ids, paid=2, c1="Preparing", c2="Available") as point:
        await point.say("Authorize", idTag=UNLUCKY_CAR)
        await point.say(
            "StatusNotification", connectorId=2, errorCode="NoError", status="Preparing"
        )
        await point.say("Authorize", idTag=CAR)
        await until(lambda: CAR in [each["token"] for each in ids[:-3]], "more attempts")


async def test_autocharge_id_is_still_resent_after_a_second_car_sends_its_own(
    tmp_path: Path, ids: list[dict[str, Any]], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Two cars have come at the same time."""
    monkeypatch.setattr(kiosk_link, "RETRY_S", 0.01)
    async with station(tmp_path, ids, c1="Preparing", c2="Preparing") as point:
        await point.say("Authorize", idTag=UNLUCKY_CAR)
        await point.say("Authorize", idTag=CAR)
        await until(lambda: CAR in [each["token"] for each in ids[:-3]], "more attempts")


async def test_start_with_an_autocharge_id_identifies_the_car_even_if_the_outlet_is_paid_for(
    tmp_path: Path, ids: list[dict[str, Any]]
) -> None:
    """A stranger has bought the outlet just before."""
    async with station(tmp_path, ids, paid=2, c1="Preparing", c2="Preparing") as point:
        now = {"timestamp": datetime.now(UTC).isoformat()}
        begun = await point.say("StartTransaction", connectorId=2, idTag=CAR, meterStart=0, **now)
        end = {"transactionId": begun["transactionId"], "reason": "DeAuthorized"}
        await point.say("StopTransaction", meterStop=0, **end, **now)
        await until(lambda: ids, "the id")
    assert (list(ids[0]["plugged_before_s"]), ids[0]["is_certain"]) == (["bay 2"], True)


@pytest.mark.parametrize("token", [CARD, CAR])
async def test_queued_id_tag_is_dropped_if_its_car_has_left(
    tmp_path: Path, ids: list[dict[str, Any]], token: str
) -> None:
    """The kiosk is slow to answer an earlier id, so the driver gives up. Another car comes."""
    async with station(tmp_path, ids, c1="Preparing") as point:
        await point.say("Authorize", idTag=SLOW_CARD)
        await point.say("Authorize", idTag=token)
        await point.state("Available")
        await point.state("Preparing")
        await point.say("Authorize", idTag="NEXT")
        await until(lambda: ids, "the first id")
        ids[0]["is_answered"] = True
        await until(lambda: ids[-1]["token"] == "NEXT", "the next car's id")
    assert token not in [each["token"] for each in ids]


async def test_plug_in_times_sent_with_an_id_tag_include_cars_that_charge_without_a_sale(
    tmp_path: Path, ids: list[dict[str, Any]]
) -> None:
    """A thief may pay for it at the operator's back end, so that its driver confirms his car."""
    async with station(tmp_path, ids, c1="Preparing", c2="Charging") as point:
        await point.say("Authorize", idTag=CARD)
        await until(lambda: ids, "the id")
    assert (ids[0]["outlets"], list(ids[0]["plugged_before_s"])) == (["bay 1"], ["bay 1", "bay 2"])


@pytest.mark.parametrize(
    ("neighbour", "outlets", "is_certain"),
    [("Available", ["bay 1"], True), ("Preparing", ["bay 1", "bay 2"], False)],
)
async def test_autocharge_id_is_held_back_until_its_connector_status_arrives(
    tmp_path: Path,
    ids: list[dict[str, Any]],
    monkeypatch: pytest.MonkeyPatch,
    neighbour: str,
    outlets: list[str],
    *,
    is_certain: bool,
) -> None:
    """The station asks first. The id would buy nothing, or be certain for the neighbour."""
    monkeypatch.setattr(kiosk_link, "STATUS_DELAY_S", 0.25)
    async with station(tmp_path, ids, c1="Available", c2=neighbour) as point:
        await point.say("Authorize", idTag=CAR)
        await point.state("Preparing")
        await until(lambda: ids, "the id")
    assert (ids[0]["outlets"], ids[0]["is_certain"]) == (outlets, is_certain)


async def test_id_of_a_car_that_unplugs_at_once_is_not_firmly_assigned_to_the_other_outlet(
    tmp_path: Path, ids: list[dict[str, Any]], monkeypatch: pytest.MonkeyPatch
) -> None:
    """The car's cable is reported after its id, and is out again at once."""
    monkeypatch.setattr(kiosk_link, "STATUS_DELAY_S", 0.25)
    async with station(tmp_path, ids, c1="Available", c2="Preparing") as point:
        await point.say("Authorize", idTag=CAR)
        await point.state("Preparing")
        await point.state("Available")
        await until(lambda: ids, "the id")
    assert not ids[0]["is_certain"]


async def test_id_tag_message_carries_the_time_it_was_sent(
    tmp_path: Path, ids: list[dict[str, Any]]
) -> None:
    """A kiosk that is frozen reads it much later."""
    before_us = SystemClock().now_us()
    async with station(tmp_path, ids, c1="Preparing") as point:
        await point.say("Authorize", idTag=CARD)
        await until(lambda: ids, "the id")
    assert before_us <= ids[0]["sent_us"] <= SystemClock().now_us()
