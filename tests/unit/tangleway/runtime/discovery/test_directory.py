"""Who is there: retained messages come late, twice and from anybody, and still add up."""

import asyncio
import json
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from dataclasses import dataclass
from typing import Any

import msgspec
import pytest
import structlog
from hypothesis import given, strategies as st

from ledger_core import KeyPair
from tangleway.runtime import (
    Address,
    Advert,
    Directory,
    Discovery,
    ManualClock,
    MemoryBroker,
    MemoryLink,
    Presence,
    Telemetry,
    TopicKind,
    settle,
)
from tangleway.runtime.discovery.adverts import CLOCK_SKEW_S, LIFETIME_S, seal, unseal
from tangleway.runtime.discovery.directory import ABSENT_MAX
from tangleway.runtime.discovery.discovery import CHECK_S, REFRESH_S, SILENCE_S, UNUSED_S
from tangleway.runtime.discovery.presence import (
    FOREIGN_MESSAGES_MAX,
    RESTORE_INTERVAL_S,
    RIVAL_S,
    AgentState,
    read_state,
)
from tangleway.runtime.discovery.telemetry import News, public_id, read_news
from tests.support.adverts import NOW_US, SECOND_US, SELLER, STRANGER, advert, state

ADVERT = advert().address.topic(TopicKind.ADVERT)
STATE = advert().address.topic(TopicKind.STATE)

PLACE_M = (1.0, 2.0)
"""Where a seller is, unless a test says otherwise."""


def directory(*received: Advert) -> Directory:
    """Return a directory that has heard some adverts."""
    found = Directory("test")
    for each in received:
        key_pair = SELLER if each.public_key == SELLER.public_key else STRANGER
        assert found.receive(each.address.topic(TopicKind.ADVERT), seal(each, key_pair), NOW_US)
    return found


def test_an_advert_lives_until_it_expires() -> None:
    """A signed advert is there, and gone when its time is over."""
    found = directory(advert())
    assert found.live(NOW_US) == {SELLER.public_key: advert()}
    assert found.live(NOW_US + 90 * SECOND_US) == {}


def test_one_advert_is_found_by_its_key() -> None:
    """It is believed as it is among all of them: not of a stranger, not late, not once gone."""
    found = directory(advert())
    assert found.live_of(SELLER.public_key, NOW_US) == advert()
    assert found.live_of(STRANGER.public_key, NOW_US) is None
    assert found.live_of(SELLER.public_key, NOW_US + 90 * SECOND_US) is None
    found.receive(STATE, state(online=False, boot=advert().boot), NOW_US)
    assert found.live_of(SELLER.public_key, NOW_US) is None


def test_duplicates_change_nothing() -> None:
    """A broker may send a retained advert twice, as amqtt does."""
    found = directory(advert(), advert())
    assert found.live(NOW_US) == {SELLER.public_key: advert()}


def test_an_older_advert_does_not_replace_a_newer() -> None:
    """Neither one of an earlier start nor one signed earlier comes back."""
    newest = advert(boot=4, issued_at_us=NOW_US + 1)
    found = directory(newest)
    for old in (advert(boot=3, issued_at_us=NOW_US + 2), advert(boot=4, issued_at_us=NOW_US)):
        assert not found.receive(ADVERT, seal(old, SELLER), NOW_US)
    assert found.live(NOW_US) == {SELLER.public_key: newest}
    assert found.refused == 2


def test_a_seller_that_lost_its_journal_comes_back() -> None:
    """Boots that begin anew are believed once the old advert has expired."""
    found = directory(advert(boot=9))
    later_us = NOW_US + 91 * SECOND_US
    again = advert(boot=1, issued_at_us=later_us, expires_at_us=later_us + 30 * SECOND_US)
    found.receive(STATE, state(online=False, boot=9), NOW_US)
    found.receive(ADVERT, seal(again, SELLER), later_us)
    found.receive(STATE, state(online=True, boot=1), later_us)
    assert found.live(later_us) == {SELLER.public_key: again}


def test_a_will_hides_the_advert() -> None:
    """An agent that has vanished is not there, whichever of the two messages comes first."""
    found = directory(advert())
    assert found.receive(STATE, state(online=False, boot=3), NOW_US)
    assert found.live(NOW_US) == {}
    other = Directory("test")
    other.receive(STATE, state(online=False, boot=3), NOW_US)
    other.receive(ADVERT, seal(advert(), SELLER), NOW_US)
    assert other.live(NOW_US) == {}
    other.receive(STATE, state(online=True, boot=3), NOW_US)
    assert other.live(NOW_US) == {SELLER.public_key: advert()}


def test_a_late_will_is_ignored() -> None:
    """The will of an earlier start does not hide what this start offers."""
    found = directory(advert(boot=3))
    found.receive(STATE, state(online=True, boot=3), NOW_US)
    found.receive(STATE, state(online=False, boot=2), NOW_US)
    assert found.live(NOW_US) == {SELLER.public_key: advert(boot=3)}
    found.receive(STATE, state(online=False, boot=3), NOW_US)
    found.receive(STATE, state(online=False, boot=2), NOW_US)
    assert found.live(NOW_US) == {}, "a late will does not take the newer one back"


def test_a_stale_greeting_does_not_undo_a_will() -> None:
    """A state of an earlier start does not bring back what has vanished since."""
    found = directory(advert(boot=3))
    found.receive(STATE, state(online=False, boot=3), NOW_US)
    assert not found.receive(STATE, state(online=True, boot=2), NOW_US)
    assert found.live(NOW_US) == {}


def test_a_cleared_advert_is_gone() -> None:
    """An empty retained payload ends the advert."""
    found = directory(advert())
    assert found.receive(ADVERT, b"", NOW_US)
    assert found.live(NOW_US) == {}
    assert not found.receive(ADVERT, b"", NOW_US)


def test_names_are_not_identities() -> None:
    """A stranger who takes a seller's name does not push the seller out: both keys are there."""
    stolen = advert(public_key=STRANGER.public_key, boot=99)
    found = directory(advert(), stolen)
    assert found.live(NOW_US) == {SELLER.public_key: advert(), STRANGER.public_key: stolen}


def test_a_stranger_with_a_later_start_hides_nobody() -> None:
    """The seller whose name was taken is online again after each of its own starts."""
    found = directory(advert(), advert(public_key=STRANGER.public_key, boot=99))
    found.receive(STATE, state(online=False, boot=3), NOW_US)
    assert found.receive(STATE, state(online=True, boot=4), NOW_US)
    assert list(found.online("charger")) == [advert().address]


def test_other_networks_and_topics_are_left_alone() -> None:
    """Only adverts and states of this network are read."""
    found = Directory("other")
    assert not found.receive(ADVERT, seal(advert(), SELLER), NOW_US)
    assert not found.receive("tangleway/1/test", b"", NOW_US)
    telemetry = advert().address.topic(TopicKind.TELEMETRY)
    assert not Directory("test").receive(telemetry, b"{}", NOW_US)
    assert found.live(NOW_US) == {}


def test_expired_and_future_adverts_are_not_taken() -> None:
    """What is over, or not yet to be, is refused on arrival."""
    found = Directory("test")
    payload = seal(advert(), SELLER)
    assert not found.receive(ADVERT, payload, NOW_US + 90 * SECOND_US)
    assert not found.receive(ADVERT, payload, NOW_US - 61 * SECOND_US)
    assert found.refused == 2


def test_a_large_advert_is_not_read() -> None:
    """A payload over the limit is refused before it is parsed."""
    found = Directory("test")
    assert not found.receive(ADVERT, seal(advert(details={"x": "y" * 20_000}), SELLER), NOW_US)
    assert not found.receive(STATE, state(online=False, boot=1) + b" " * 2_000, NOW_US)
    assert (found.live(NOW_US), found.refused) == ({}, 1)


def test_a_flood_is_bounded(monkeypatch: pytest.MonkeyPatch) -> None:
    """When too many are known, newcomers wait until others have expired; the known stay."""
    monkeypatch.setattr("tangleway.runtime.discovery.directory.ADVERTS_MAX", 2)
    keys = [KeyPair.from_seed(bytes([number] * 32)) for number in (3, 4, 5)]
    found = Directory("test")
    for key in keys:
        found.receive(ADVERT, seal(advert(public_key=key.public_key), key), NOW_US)
    assert set(found.live(NOW_US)) == {key.public_key for key in keys[:2]}
    later_us = NOW_US + 91 * SECOND_US
    fresh = advert(
        public_key=keys[2].public_key,
        issued_at_us=later_us,
        expires_at_us=later_us + 30 * SECOND_US,
    )
    assert found.receive(ADVERT, seal(fresh, keys[2]), later_us)
    assert set(found.live(later_us)) == {keys[2].public_key}


@pytest.mark.heavy
def test_a_flood_of_wills_is_bounded() -> None:
    """Wills of agents that never were fill no memory."""
    found = directory(advert())
    for number in range(ABSENT_MAX + 10):
        topic = f"tangleway/1/test/charger/agent{number}/state"
        found.receive(topic, state(online=False, boot=1), NOW_US)
    assert len(found._absent) == ABSENT_MAX
    assert found.live(NOW_US) == {SELLER.public_key: advert()}


@pytest.mark.heavy
@given(
    st.sampled_from([ADVERT, STATE]),
    st.binary(max_size=80) | st.text(max_size=40).map(lambda text: f'{{"{text}":1}}'.encode()),
)
def test_garbage_changes_nothing(topic: str, payload: bytes) -> None:
    """Whatever strangers publish, the directory neither fails nor believes it."""
    found = directory(advert())
    found.receive(topic, payload, NOW_US)
    if payload or topic == STATE:
        assert found.live(NOW_US) == {SELLER.public_key: advert()}


def test_states_are_read() -> None:
    """A state with unknown fields is read, one without boot is not."""
    assert read_state(b'{"online":true,"boot":2,"more":[]}') == AgentState(online=True, boot=2)
    for payload in (b'{"online":true}', b"", b'"online"', b"[" * 1_000, b"\xff"):
        assert read_state(payload) is None


@dataclass
class Member:
    """An agent's end of the broker."""

    link: MemoryLink
    presence: Presence
    discovery: Discovery
    telemetry: Telemetry

    async def offer(
        self,
        endpoint: str = "tcp://127.0.0.1:6000",
        *,
        position_m: tuple[float, float] = PLACE_M,
    ) -> None:
        """Advertise something."""
        await self.discovery.advertise(
            endpoint=endpoint, services=("charge",), position_m=position_m, details={"plugs": 2}
        )


class World:
    """A broker, a clock, and agents that come and go."""

    def __init__(self, stack: AsyncExitStack) -> None:
        self.broker = MemoryBroker()
        self.clock = ManualClock()
        self.stack = stack

    async def member(self, name: str, *, role: str = "charger", boot: int = 1) -> Member:
        """Return an agent that has come."""
        log = structlog.get_logger()
        link = MemoryLink(self.broker)
        presence = Presence(
            link,
            address=Address("test", role, name),
            boot=boot,
            key_pair=KeyPair.from_seed(name.encode().ljust(32)),
            clock=self.clock,
            log=log,
        )
        await self.stack.enter_async_context(link)
        discovery = Discovery(link, presence=presence, clock=self.clock)
        await self.stack.enter_async_context(discovery)
        await settle()
        telemetry = Telemetry(link, presence=presence, clock=self.clock, log=log)
        return Member(link, presence, discovery, telemetry)

    def state(self, member: Member) -> AgentState | None:
        """Return the state that the broker keeps of an agent."""
        return read_state(self.broker.kept[member.presence.address.topic(TopicKind.STATE)])

    def advert(self, member: Member) -> Advert:
        """Return the advert that the broker keeps of an agent."""
        address = member.presence.address
        return unseal(self.broker.kept[address.topic(TopicKind.ADVERT)], address)

    async def street(self, *names: str) -> dict[str, Member]:
        """Return chargers in a street, a kilometre from one to the next."""
        members = {}
        for number, name in enumerate(names):
            members[name] = await self.member(name)
            await members[name].offer(position_m=(1_000.0 * number, 0.0))
        return members

    async def found_near(self, member: Member, **changes: Any) -> list[str]:
        """Return the names of the chargers that an agent finds near the start of the street."""
        limits: dict[str, Any] = {"centre_m": (0.0, 0.0), "count": 2} | changes
        finding = asyncio.create_task(member.discovery.find_near("charger", 5.0, **limits))
        for _ in range(7):
            await self.clock.advance(1.0)
        return [advert.agent for advert in await finding]

    async def found(self, member: Member, role: str = "charger") -> list[str]:
        """Return the names that an agent finds while the clock moves on."""
        finding = asyncio.create_task(member.discovery.find(role, 2.0))
        await settle()
        for _ in range(3):
            await self.clock.advance(1.0)
        return [advert.agent for advert in await finding]


@pytest.fixture
async def world() -> AsyncIterator[World]:
    """Yield a world whose agents leave at the end."""
    async with AsyncExitStack() as stack:
        yield World(stack)


async def test_a_buyer_finds_sellers(world: World) -> None:
    """Sellers of the role are found with all that they offer, whoever came first."""
    car = await world.member("car", role="vehicle")
    north = await world.member("north")
    await north.offer()
    toll = await world.member("gate", role="toll")
    await toll.offer()
    south = await world.member("south")
    await south.offer("tcp://127.0.0.1:6001")
    assert await world.found(car) == ["north", "south"]
    [advert, _] = await car.discovery.find("charger", 0.0)
    assert advert.public_key == KeyPair.from_seed(b"north".ljust(32)).public_key
    assert (advert.endpoint, advert.services) == ("tcp://127.0.0.1:6000", ("charge",))
    assert (advert.position_m, advert.details) == (PLACE_M, {"plugs": 2})
    assert {each.agent for each in car.discovery.adverts.values()} == {"north", "south"}


async def test_finding_waits_for_the_first_and_a_little_for_the_others(world: World) -> None:
    """Nobody there is waited for; once one is, the others get a moment to come too."""
    car = await world.member("car", role="vehicle")
    finding = asyncio.create_task(car.discovery.find("charger", 5.0))
    await settle()
    await world.clock.advance(1.0)
    north = await world.member("north")
    await north.offer()
    await settle()
    assert not finding.done()
    south = await world.member("south")
    await south.offer()
    await world.clock.advance(SILENCE_S + 0.01)
    assert not finding.done(), "another has just come"
    await world.clock.advance(SILENCE_S)
    assert [advert.agent for advert in await finding] == ["north", "south"]


async def test_finding_ends_in_time(world: World) -> None:
    """When nobody comes, the list is empty and the time is over."""
    car = await world.member("car", role="vehicle")
    finding = asyncio.create_task(car.discovery.find("charger", 5.0))
    await settle()
    await world.clock.advance(4.9)
    assert not finding.done()
    await world.clock.advance(0.2)
    assert await finding == []


async def test_finding_by_service(world: World) -> None:
    """Only those who sell the wanted service are found."""
    car = await world.member("car", role="vehicle")
    north = await world.member("north")
    await north.offer()
    await world.found(car)
    assert len(await car.discovery.find("charger", 0.0, service="charge")) == 1
    finding = asyncio.create_task(car.discovery.find("charger", 0.5, service="park"))
    await settle()
    await world.clock.advance(1.0)
    assert await finding == []


async def test_only_the_nearest_adverts_are_read(world: World) -> None:
    """The others are read if the nearest ones do not suit."""
    car = await world.member("car", role="vehicle")
    await world.street("a", "b", "c", "d", "e", "f")
    assert await world.found_near(car) == ["a", "b"]
    assert {each.agent for each in car.discovery.adverts.values()} == {"a", "b"}
    assert car.discovery.online("charger") == 6
    assert await world.found_near(car, radius_m=500) == ["a"]
    assert await world.found_near(car, centre_m=(4_900.0, 0.0), count=1) == ["f"]
    assert await world.found_near(car, count=1, suits=lambda each: each.agent in "de") == ["d"]


async def test_a_search_waits_for_the_first_seller(world: World) -> None:
    """It ends as soon as one comes, or when its time is over."""
    car = await world.member("car", role="vehicle")
    assert await world.found_near(car) == []
    finding = asyncio.create_task(
        car.discovery.find_near("charger", 5.0, centre_m=(0.0, 0.0), count=1)
    )
    await world.clock.advance(1.0)
    assert not finding.done()
    await world.street("a")
    await world.clock.advance(SILENCE_S)
    assert [advert.agent for advert in await finding] == ["a"]


async def test_sellers_of_earlier_versions_are_found_nearby(world: World) -> None:
    """Their states have no position, so their adverts are read wherever they are."""
    car = await world.member("car", role="vehicle")
    for name, member in (await world.street("a", "b", "c")).items():
        if name != "a":
            topic = member.presence.address.topic(TopicKind.STATE)
            world.broker.publish(topic, state(online=True, boot=1), retained=True)
    assert await world.found_near(car, count=1, radius_m=1_500) == ["a", "b"]


async def test_nobody_moves_a_seller_away(world: World) -> None:
    """A seller whose state was published with another position corrects it at once."""
    car = await world.member("car", role="vehicle")
    north = (await world.street("north"))["north"]
    far = AgentState(online=True, boot=1, position_m=(9e9, 9e9))
    topic = north.presence.address.topic(TopicKind.STATE)
    world.broker.publish(topic, msgspec.json.encode(far), retained=True)
    assert await world.found_near(car, radius_m=100) == ["north"]


async def test_nobody_is_found_by_a_state_alone(world: World) -> None:
    """Strangers that claim to be near delay a search, but lead it nowhere."""
    car = await world.member("car", role="vehicle")
    await world.street("a", "b")
    near = msgspec.json.encode(AgentState(online=True, boot=1, position_m=(0.0, 0.0)))
    for number in range(5):
        world.broker.publish(f"tangleway/1/test/charger/x{number}/state", near, retained=True)
    assert await world.found_near(car) == ["a", "b"]


async def test_too_many_false_states_hide_nobody(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A car that cannot remember all of them reads the adverts of all sellers."""
    monkeypatch.setattr("tangleway.runtime.discovery.directory.ONLINE_MAX", 5)
    car = await world.member("car", role="vehicle")
    near = msgspec.json.encode(AgentState(online=True, boot=1, position_m=(0.0, 0.0)))
    for number in range(9):
        world.broker.publish(f"tangleway/1/test/charger/x{number}/state", near, retained=True)
    await world.street("a", "b", "c")
    assert await world.found_near(car, radius_m=1_500) == ["a", "b"]


async def test_a_stranger_that_publishes_all_the_time_hides_nobody(world: World) -> None:
    """A search does not wait until it is quiet."""
    car = await world.member("car", role="vehicle")
    await world.street("a")
    finding = asyncio.create_task(
        car.discovery.find_near("charger", 5.0, centre_m=(0.0, 0.0), count=1)
    )
    for number in range(60):
        moved = msgspec.json.encode(AgentState(online=True, boot=1, position_m=(9.0, number)))
        world.broker.publish("tangleway/1/test/charger/x/state", moved, retained=True)
        await world.clock.advance(SILENCE_S / 2)
    assert [advert.agent for advert in await finding] == ["a"]


async def test_a_partner_that_was_offline_is_found_by_name(world: World) -> None:
    """A car that has just restarted does not know its advert yet."""
    car = await world.member("car", role="vehicle")
    key = KeyPair.from_seed(b"a".ljust(32)).public_key
    assert await car.discovery.find("charger", 0.0, agent="a") == []
    for _ in range(10):
        await world.clock.advance(UNUSED_S / 5)
        assert car.discovery.advert_of(key, role="charger", agent="a") is None
    await world.street("a")
    assert car.discovery.advert_of(key, role="charger", agent="a") is not None


async def test_a_car_listens_only_while_it_searches(world: World) -> None:
    """Later it hears of its partner only, and the next search finds what has changed since."""
    car = await world.member("car", role="vehicle")
    sellers = await world.street("a", "b")
    assert await world.found_near(car) == ["a", "b"]
    own = {car.presence.address.topic(kind) for kind in (TopicKind.STATE, TopicKind.ADVERT)}
    partner = sellers["a"].presence.public_key
    for _ in range(10):
        await world.clock.advance(UNUSED_S / 5)
        assert car.discovery.advert_of(partner) is not None
    followed = {sellers["a"].presence.address.topic(kind) for kind in TopicKind}
    assert {topics for topics, _ in car.link._receivers} - own < followed
    for name, member in sellers.items():
        await member.offer(f"tcp://127.0.0.1:700{'ab'.index(name)}")
    advert = car.discovery.advert_of(partner)
    assert advert is not None
    assert advert.endpoint == "tcp://127.0.0.1:7000"
    await world.found_near(car)
    endpoints = {each.agent: each.endpoint for each in car.discovery.adverts.values()}
    assert endpoints == {"a": "tcp://127.0.0.1:7000", "b": "tcp://127.0.0.1:7001"}


async def test_a_long_search_keeps_listening(world: World) -> None:
    """A seller that comes after minutes is still found."""
    car = await world.member("car", role="vehicle")
    finding = asyncio.create_task(car.discovery.find("charger", 5 * UNUSED_S, agent="a"))
    for _ in range(10):
        await world.clock.advance(UNUSED_S / 5)
    await world.street("a")
    await world.clock.advance(SILENCE_S)
    assert [advert.agent for advert in await finding] == ["a"]


async def test_finding_by_name_reads_one_advert(world: World) -> None:
    """The adverts of other agents are not read."""
    car = await world.member("car", role="vehicle")
    await world.street("a", "b", "c")
    [advert] = await car.discovery.find("charger", 0.0, agent="b")
    assert advert.agent == "b"
    assert len(car.discovery.adverts) == 1


async def test_adverts_are_refreshed(world: World) -> None:
    """A seller that stays is found long after its first advert has expired."""
    car = await world.member("car", role="vehicle")
    north = await world.member("north")
    await north.offer()
    await world.found(car)
    first = world.advert(north)
    for _ in range(10):
        await world.clock.advance(REFRESH_S)
    assert world.advert(north).issued_at_us > first.expires_at_us
    assert await world.found(car) == ["north"]


async def test_a_corrected_clock_renews_the_advert_soon(world: World) -> None:
    """Buyers ignore an advert from the future; they need not wait for the usual renewal."""
    north = await world.member("north")
    await north.offer()
    right = ManualClock(now_us=world.clock.now_us() - 3_600 * SECOND_US)
    north.discovery.go_by(right)
    await world.clock.advance(CHECK_S)
    assert world.advert(north).issued_at_us == right.now_us()


async def test_a_seller_that_is_overwritten_again_and_again_comes_back(world: World) -> None:
    """It repeats its advert at most once a second, and makes up for the rest soon after."""
    north, other = await world.member("north"), await world.member("other")
    await north.offer()
    topic = north.presence.address.topic(TopicKind.ADVERT)
    for number in range(3):
        other.link.retain(topic, b"%d" % number)
        await settle()
    assert world.broker.kept[topic] == b"2"
    await world.clock.advance(CHECK_S)
    assert world.advert(north).endpoint == "tcp://127.0.0.1:6000"


async def test_a_silent_seller_expires(world: World) -> None:
    """A seller that can not be heard any more is forgotten when its advert expires."""
    car = await world.member("car", role="vehicle")
    north = await world.member("north")
    await north.offer()
    assert await world.found(car) == ["north"]
    world.broker.part(north.link)
    north.link._is_up = False
    await world.clock.advance(LIFETIME_S + CLOCK_SKEW_S)
    assert await world.found(car) == []


async def test_a_changed_offer_is_heard(world: World) -> None:
    """Advertising again replaces the offer, withdrawing ends it."""
    car = await world.member("car", role="vehicle")
    north = await world.member("north")
    await north.offer()
    await world.found(car)
    await north.offer("tcp://127.0.0.1:7000")
    [advert] = await car.discovery.find("charger", 0.0)
    assert advert.endpoint == "tcp://127.0.0.1:7000"
    await north.discovery.withdraw()
    assert car.discovery.adverts == {}
    await world.clock.advance(REFRESH_S)
    assert car.discovery.adverts == {}, "a withdrawn offer is not refreshed"


async def test_a_vanished_seller_is_hidden_and_comes_back(world: World) -> None:
    """The last will hides a seller at once; when its link is back it is found again."""
    car = await world.member("car", role="vehicle")
    north = await world.member("north")
    await north.offer()
    assert await world.found(car) == ["north"]
    north.link.lose()
    assert car.discovery.adverts == {}
    assert world.state(north) == AgentState(online=False, boot=1)
    north.link.find_again()
    assert world.state(north) == AgentState(online=True, boot=1, position_m=PLACE_M)
    assert await world.found(car) == ["north"]


async def test_a_late_will_is_taken_back(world: World) -> None:
    """A will of this start's earlier connection is answered by saying that we are there."""
    car = await world.member("car", role="vehicle")
    north = await world.member("north", boot=7)
    await north.offer()
    topic = north.presence.address.topic(TopicKind.STATE)
    for boot in (6, 7):
        world.broker.publish(topic, north.presence._state_payload(online=False), retained=True)
        assert world.state(north) == AgentState(online=True, boot=7, position_m=PLACE_M), boot
        await world.clock.advance(RESTORE_INTERVAL_S)
    assert await world.found(car) == ["north"]


async def test_an_overwritten_advert_is_said_anew(world: World) -> None:
    """Whoever clears or replaces our advert does not keep it so."""
    north = await world.member("north")
    await north.offer()
    topic = north.presence.address.topic(TopicKind.ADVERT)
    for payload in (b"", b"garbage"):
        world.broker.publish(topic, payload, retained=True)
        assert world.advert(north).agent == "north"
        await world.clock.advance(RESTORE_INTERVAL_S)
    await north.discovery.withdraw()
    world.broker.publish(topic, b"left over from an earlier start", retained=True)
    assert topic not in world.broker.kept


async def test_two_agents_of_one_name_do_not_shout(world: World) -> None:
    """Two starts that overwrite each other do so slowly, and neither waits for the other."""
    north = await world.member("north", boot=1)
    said: list[bytes] = []
    north.link.listen(
        north.presence.address.topic(TopicKind.STATE), lambda _, payload: said.append(payload)
    )
    await world.member("north", boot=2)
    for _ in range(10):
        await world.clock.advance(1.0)
    assert len(said) < 30


@pytest.mark.parametrize("boot", [1, 2])
async def test_a_copy_of_an_agent_is_warned_of(world: World, boot: int) -> None:
    """Customers reach only one of the two. A late will of the agent's own is no copy."""
    with structlog.testing.capture_logs() as reported:
        north = await world.member("north")
        await north.offer()
        gone = msgspec.json.encode(AgentState(online=False, boot=0))
        world.broker.publish(north.presence.address.topic(TopicKind.STATE), gone, retained=True)
        await world.clock.advance(10)
        warned = [each for each in reported if each["log_level"] == "warning"]
        assert not warned
        await (await world.member("north", boot=boot)).offer("tcp://127.0.0.1:6001")
        for _ in range(10):
            await world.clock.advance(RESTORE_INTERVAL_S)
    warned = [each["event"] for each in reported if each["log_level"] == "warning"]
    assert warned
    assert "another program uses this agent's name on the broker" in warned[0]


async def test_own_wills_of_several_outages_are_no_copy(world: World) -> None:
    """Each outage of the broker may bring the agent its own last will."""
    north = await world.member("north")
    will = msgspec.json.encode(AgentState(online=False, boot=1))
    for _ in range(FOREIGN_MESSAGES_MAX):
        await world.clock.advance(RIVAL_S)
        world.broker.publish(north.presence.address.topic(TopicKind.STATE), will, retained=True)
    assert not north.discovery.trouble


async def test_leaving_tells(world: World) -> None:
    """At the end of the block the advert is cleared and the state says that it has ended."""
    async with AsyncExitStack() as stack:
        here = World(stack)
        north = await here.member("north")
        await north.offer()
        north.telemetry.state("2 of 4 free")
        assert here.state(north) == AgentState(
            online=True, boot=1, status="2 of 4 free", position_m=PLACE_M
        )
    assert here.state(north) == AgentState(online=False, boot=1, ended=True)
    assert north.presence.address.topic(TopicKind.ADVERT) not in here.broker.kept
    north.telemetry.state("too late")
    assert here.state(north) == AgentState(online=False, boot=1, ended=True)


async def test_a_failure_is_no_orderly_end(world: World) -> None:
    """An agent that ends by an error is missed like one whose last will speaks."""
    async with AsyncExitStack() as stack:
        here = World(stack)
        north = await here.member("north")
        with pytest.raises(RuntimeError):
            async with north.discovery:
                raise RuntimeError("stopped because of a bug")
        assert here.state(north) == AgentState(online=False, boot=1)


async def test_telemetry_is_told(world: World) -> None:
    """News reach whoever watches, with both times; they are not kept."""
    north = await world.member("north")
    received: list[tuple[str, bytes]] = []
    watcher = await world.member("watcher")
    watcher.link.listen("tangleway/1/test/+/+/telemetry", lambda *each: received.append(each))
    await world.clock.advance(1.5)
    north.telemetry.publish("meter", power_w=11_000, role="seller")
    [(topic, payload)] = received
    assert read_news(topic, payload) == News(
        role="charger",
        agent="north",
        kind="meter",
        fields={
            "power_w": 11_000,
            "role": "seller",
            "at_us": world.clock.now_us(),
            "story_s": 1.5,
        },
    )
    assert topic not in world.broker.kept


async def test_ids_of_dialogues_stay_secret(world: World) -> None:
    """Watchers can tell dialogues apart, but cannot name the stay of a parked car."""
    north = await world.member("north")
    received: list[bytes] = []
    north.link.listen("tangleway/1/test/+/+/telemetry", lambda _, payload: received.append(payload))
    for dialogue in ("ab" * 16, "ab" * 16, "cd" * 16):
        north.telemetry.publish("session", dialogue=dialogue)
    await world.clock.advance(1)
    reported = [json.loads(payload)["dialogue"] for payload in received]
    assert reported == [public_id("ab" * 16), reported[0], public_id("cd" * 16)]
    assert len({*reported, "ab" * 16, "cd" * 16}) == 4


async def test_large_telemetry_is_not_told(world: World) -> None:
    """What nobody would read is dropped and logged, and the agent goes on."""
    north = await world.member("north")
    received: list[tuple[str, bytes]] = []
    north.link.listen("tangleway/1/test/+/+/telemetry", lambda *each: received.append(each))
    with structlog.testing.capture_logs() as lines:
        north.telemetry.publish("meter", text="x" * 20_000)
    assert received == []
    assert [line["event"] for line in lines] == ["telemetry is too large and was not sent"]


def test_news_are_read_from_anybody() -> None:
    """States and telemetry become news; adverts, garbage and foreign topics do not."""
    topic = "tangleway/1/test/charger/north/"
    state = msgspec.json.encode(AgentState(online=True, boot=2, status="free"))
    assert read_news(topic + "state", state) == News(
        role="charger",
        agent="north",
        kind="state",
        fields={"online": True, "boot": 2, "status": "free", "ended": False},
    )
    for last, payload in [
        ("advert", b"{}"),
        ("state", b"{}"),
        ("telemetry", b"[]"),
        ("telemetry", b"{}"),
        ("telemetry", b'{"power_w": 1}'),
        ("telemetry", b"\xff"),
        ("telemetry", b"[" * 10_000),
        ("telemetry", b'{"kind": "x", "text": "' + b"x" * 20_000 + b'"}'),
        ("more", b"{}"),
    ]:
        assert read_news(topic + last, payload) is None, (last, payload)
