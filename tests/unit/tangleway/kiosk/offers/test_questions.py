"""Somebody loads the pages of many places, real and invented, while visitors want a price."""

import asyncio

import pytest
from aiohttp.test_utils import make_mocked_request
from multidict import CIMultiDict

from charger_agent.agent import ChargerAgent
from tangleway.basics.rate_limit import RateLimit
from tangleway.buying import OfferRefusedError
from tangleway.kiosk.offers.questions import SharedAnswers
from tangleway.kiosk.web.server import client_of
from tangleway.runtime.clock import ManualClock
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.patience import beside
from tests.support.town.shops import charger, open_shop
from tests.support.town.town import Town

pytestmark = pytest.mark.heavy

MANY = 100


async def test_quote_for_an_unadvertised_outlet_is_refused_without_asking_the_site(
    town: Town,
) -> None:
    async with (
        town.playing(),
        town.runtime(charger(), "charger") as runtime,
        beside(ChargerAgent(charger(), runtime).run()),
        town_kiosk(town, "mill") as at,
    ):
        for number in range(MANY):
            with pytest.raises(OfferRefusedError, match="no such place"):
                await at.kiosk.quote("mill", f"x{number}")
        assert await town.entries("mill") == []
        assert (await at.kiosk.quote("mill", "left")).place == "left"


async def test_flood_of_quote_requests_does_not_delay_another_client(town: Town) -> None:
    """This site does not advertise its outlets, so each request reaches it."""
    async with town.playing(), open_shop(town, charger()), town_kiosk(town, "mill") as at:
        await at.kiosk.service_of("mill")
        flood = [
            asyncio.create_task(at.kiosk.quote("mill", f"x{number}", client="a"))
            for number in range(MANY)
        ]
        await asyncio.sleep(0)
        assert (await at.kiosk.quote("mill", "left", client="b")).place == "left"
        assert sum(each.done() for each in flood) < MANY // 4
        failed = await asyncio.gather(*flood, return_exceptions=True)
        assert {type(each) for each in failed} == {OfferRefusedError}
        asked = len(await town.entries("mill"))
        with pytest.raises(OfferRefusedError, match="no outlet 'x0'"):
            await at.kiosk.quote("mill", "x0")
        assert len(await town.entries("mill")) == asked


async def test_price_query_is_answered_promptly_even_if_a_flooding_client_queued_it_first() -> None:
    """A flood that asks for a real price first does not delay others who want it."""
    clock = ManualClock()
    answers, asked = SharedAnswers[int, int](clock, kept_s=2 * MANY, at_once=1), []

    async def ask(question: int) -> int:
        asked.append(question)
        await clock.sleep(1)
        return -question

    def wanted(question: int, client: str) -> asyncio.Task[int]:
        return asyncio.create_task(answers.get(question, lambda: ask(question), client=client))

    flood = [wanted(question, "a") for question in range(MANY)]
    await asyncio.sleep(0)
    last = wanted(MANY - 1, "b")
    while not last.done():
        await clock.advance(1)
    assert last.result() == 1 - MANY
    assert len(asked) <= 4
    while not all(each.done() for each in flood):
        await clock.advance(1)
    assert [each.result() for each in flood] == [-each for each in range(MANY)]
    assert sorted(asked) == list(range(MANY))


@pytest.mark.parametrize(
    ("remote", "forwarded", "expected"),
    [
        ("192.0.2.7", [], "192.0.2.7/32"),
        ("192.0.2.7", ["198.51.100.1"], "192.0.2.7/32"),
        ("127.0.0.1", [], "127.0.0.1/32"),
        ("127.0.0.1", ["203.0.113.9, 198.51.100.1"], "198.51.100.1/32"),
        ("::1", ["203.0.113.9", "2001:db8:1:2:3:4:5:6"], "2001:db8:1:2::/64"),
        ("127.0.0.1", ["me"], "unknown"),
        (None, [], "unknown"),
    ],
)
def test_client_address_is_taken_from_x_forwarded_for_only_behind_a_local_proxy(
    remote: str | None, forwarded: list[str], expected: str
) -> None:
    headers = CIMultiDict([("X-Forwarded-For", each) for each in forwarded])
    request = make_mocked_request("GET", "/", headers).clone(remote=remote)
    assert client_of(request) == expected


def test_rate_limit_does_not_count_refused_requests() -> None:
    limit = RateLimit(3, per_us=100)

    assert sum(limit.admit(now_us) for now_us in range(1_000)) == 30
    assert limit.admit(1_100), "the flood has ended"
