"""A card that is held up at a station which has only just connected."""

from contextlib import asynccontextmanager

import msgspec
import structlog

from charger_agent.drivers.ocpp.transactions import card_starts
from tangleway.runtime import SystemClock, serve_operator_socket
from tests.support.ocpp.socket_point import open_driver, point_at
from tests.support.patience import until

CARD = "04656B82EB2CDD"


@asynccontextmanager
async def new_station(folder, ids):
    """Yield a station that has a cable and is not set up; the kiosk pays."""

    async def answer(question, _user):
        ids.append(msgspec.json.decode(question))
        return b'{"effect": "pays"}'

    path = folder / "kiosk.sock"
    async with (
        serve_operator_socket(path, answer, clock=SystemClock(), log=structlog.get_logger()),
        open_driver(kiosk=str(path)) as charger,
        point_at(charger) as point,
    ):
        await point.state("Preparing")
        assert not point.asked
        yield point


async def test_valid_card_is_accepted_only_after_the_stations_default_limit_is_set(tmp_path):
    async with new_station(tmp_path, []) as point:
        answer = await point.say("Authorize", idTag=CARD)
        assert answer["idTagInfo"]["status"] == "Accepted"
        assert "SetChargingProfile" in dict(point.asked)


async def test_card_is_refused_and_passed_to_the_kiosk_if_station_setup_takes_too_long(
    tmp_path, monkeypatch
):
    """The station must not start by itself, so the kiosk buys and the agent starts it."""
    monkeypatch.setattr(card_starts, "SET_UP_S", 0.0)
    ids = []
    async with new_station(tmp_path, ids) as point:
        answer = await point.say("Authorize", idTag=CARD)
        assert answer["idTagInfo"]["status"] == "Invalid"
        await until(lambda: ids, "the id")
    assert (ids[0]["token"], ids[0]["outlets"]) == (CARD, ["bay 1"])
    assert not ids[0].get("is_question")
