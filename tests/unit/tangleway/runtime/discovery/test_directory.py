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
    Discovery,
    MemoryBroker,
    MemoryLink,
    Presence,
    Telemetry,
    TopicKind,
)
from tangleway.runtime.clock import ManualClock, pass_turns
from tangleway.runtime.discovery.adverts import CLOCK_SKEW_S, LIFETIME_S, seal, unseal
from tangleway.runtime.discovery.directory import ABSENT_MAX, Directory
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


def test_advert_is_listed_until_it_expires() -> None:
    found = directory(advert())
    assert found.live(NOW_US) == {SELLER.public_key: advert()}
    assert found.live(NOW_US + 90 * SECOND_US) == {}


def test_lookup_by_key_finds_an_advert_unless_it_expired_or_its_seller_is_offline() -> None:
    found = directory(advert())
    assert found.live_of(SELLER.public_key, NOW_US) == advert()
    assert found.live_of(STRANGER.public_key, NOW_US) is None
    assert found.live_of(SELLER.public_key, NOW_US + 90 * SECOND_US) is None
    found.receive(STATE, state(online=False, boot=advert().boot), NOW_US)
    assert found.live_of(SELLER.public_key, NOW_US) is None


def test_duplicate_advert_is_listed_once() -> None:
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


def test_advert_with_a_reset_boot_counter_is_accepted_once_the_old_one_expired() -> None:
    """A seller that has lost its journal counts its starts from 1 again."""
    found = directory(advert(boot=9))
    later_us = NOW_US + 91 * SECOND_US
    again = advert(boot=1, issued_at_us=later_us, expires_at_us=later_us + 30 * SECOND_US)
    found.receive(STATE, state(online=False, boot=9), NOW_US)
    found.receive(ADVERT, seal(again, SELLER), later_us)
    found.receive(STATE, state(online=True, boot=1), later_us)
    assert found.live(later_us) == {SELLER.public_key: again}


def test_mqtt_last_will_hides_the_advert_in_either_order_of_arrival() -> None:
    found = directory(advert())
    assert found.receive(STATE, state(online=False, boot=3), NOW_US)
    assert found.live(NOW_US) == {}
    other = Directory("test")
    other.receive(STATE, state(online=False, boot=3), NOW_US)
    other.receive(ADVERT, seal(advert(), SELLER), NOW_US)
    assert other.live(NOW_US) == {}
    other.receive(STATE, state(online=True, boot=3), NOW_US)
    assert other.live(NOW_US) == {SELLER.public_key: advert()}


def test_last_will_of_an_earlier_boot_is_ignored() -> None:
    found = directory(advert(boot=3))
    found.receive(STATE, state(online=True, boot=3), NOW_US)
    found.receive(STATE, state(online=False, boot=2), NOW_US)
    assert found.live(NOW_US) == {SELLER.public_key: advert(boot=3)}
    found.receive(STATE, state(online=False, boot=3), NOW_US)
    found.receive(STATE, state(online=False, boot=2), NOW_US)
    assert found.live(NOW_US) == {}, "a late will does not take the newer one back"


def test_online_state_of_an_earlier_boot_does_not_undo_a_last_will() -> None:
    found = directory(advert(boot=3))
    found.receive(STATE, state(online=False, boot=3), NOW_US)
    assert not found.receive(STATE, state(online=True, boot=2), NOW_US)
    assert found.live(NOW_US) == {}


def test_empty_retained_message_removes_the_advert() -> None:
    found = directory(advert())
    assert found.receive(ADVERT, b"", NOW_US)
    assert found.live(NOW_US) == {}
    assert not found.receive(ADVERT, b"", NOW_US)


def test_advert_with_the_same_name_but_another_key_does_not_replace_the_first() -> None:
    stolen = advert(public_key=STRANGER.public_key, boot=99)
    found = directory(advert(), stolen)
    assert found.live(NOW_US) == {SELLER.public_key: advert(), STRANGER.public_key: stolen}


def test_impostor_with_a_higher_boot_counter_cannot_keep_a_seller_offline() -> None:
    found = directory(advert(), advert(public_key=STRANGER.public_key, boot=99))
    found.receive(STATE, state(online=False, boot=3), NOW_US)
    assert found.receive(STATE, state(online=True, boot=4), NOW_US)
    assert list(found.online("charger")) == [advert().address]


def test_other_networks_and_topics_are_ignored() -> None:
    """Only adverts and states of this network are read."""
    found = Directory("other")
    assert not found.receive(ADVERT, seal(advert(), SELLER), NOW_US)
    assert not found.receive("tangleway/1/test", b"", NOW_US)
    telemetry = advert().address.topic(TopicKind.TELEMETRY)
    assert not Directory("test").receive(telemetry, b"{}", NOW_US)
    assert found.live(NOW_US) == {}


def test_expired_and_future_adverts_are_refused() -> None:
    found = Directory("test")
    payload = seal(advert(), SELLER)
    assert not found.receive(ADVERT, payload, NOW_US + 90 * SECOND_US)
    assert not found.receive(ADVERT, payload, NOW_US - 61 * SECOND_US)
    assert found.refused == 2


def test_oversized_advert_or_state_is_refused() -> None:
    """A payload over the limit is refused before it is parsed."""
    found = Directory("test")
    assert not found.receive(ADVERT, seal(advert(details={"x": "y" * 20_000}), SELLER), NOW_US)
    assert not found.receive(STATE, state(online=False, boot=1) + b" " * 2_000, NOW_US)
    assert (found.live(NOW_US), found.refused) == ({}, 1)


def test_full_directory_refuses_new_adverts_until_old_ones_expire(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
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
def test_number_of_remembered_last_wills_is_bounded() -> None:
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
def test_malformed_messages_do_not_change_the_listed_adverts(topic: str, payload: bytes) -> None:
    found = directory(advert())
    found.receive(topic, payload, NOW_US)
    if payload or topic == STATE:
        assert found.live(NOW_US) == {SELLER.public_key: advert()}


def test_online_status_message_is_parsed_despite_unknown_fields_but_not_if_malformed() -> None:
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
        await pass_turns()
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
        await pass_turns()
        for _ in range(3):
            await self.clock.advance(1.0)
        return [advert.agent for advert in await finding]


@pytest.fixture
async def world() -> AsyncIterator[World]:
    """Yield a world whose agents leave at the end."""
    async with AsyncExitStack() as stack:
        yield World(stack)


async def test_buyer_finds_all_sellers_of_a_role_with_their_advertised_details(
    world: World,
) -> None:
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


async def test_search_waits_for_the_first_advert_and_briefly_for_more(world: World) -> None:
    car = await world.member("car", role="vehicle")
    finding = asyncio.create_task(car.discovery.find("charger", 5.0))
    await pass_turns()
    await world.clock.advance(1.0)
    north = await world.member("north")
    await north.offer()
    await pass_turns()
    assert not finding.done()
    south = await world.member("south")
    await south.offer()
    await world.clock.advance(SILENCE_S + 0.01)
    assert not finding.done(), "another has just come"
    await world.clock.advance(SILENCE_S)
    assert [advert.agent for advert in await finding] == ["north", "south"]


async def test_search_without_sellers_returns_nothing_at_its_timeout(world: World) -> None:
    car = await world.member("car", role="vehicle")
    finding = asyncio.create_task(car.discovery.find("charger", 5.0))
    await pass_turns()
    await world.clock.advance(4.9)
    assert not finding.done()
    await world.clock.advance(0.2)
    assert await finding == []


async def test_search_by_service_returns_only_sellers_of_that_service(world: World) -> None:
    car = await world.member("car", role="vehicle")
    north = await world.member("north")
    await north.offer()
    await world.found(car)
    assert len(await car.discovery.find("charger", 0.0, service="charge")) == 1
    finding = asyncio.create_task(car.discovery.find("charger", 0.5, service="park"))
    await pass_turns()
    await world.clock.advance(1.0)
    assert await finding == []


async def test_nearby_search_fetches_only_the_adverts_of_the_nearest_sellers(world: World) -> None:
    """The others are read if the nearest ones do not match."""
    car = await world.member("car", role="vehicle")
    await world.street("a", "b", "c", "d", "e", "f")
    assert await world.found_near(car) == ["a", "b"]
    assert {each.agent for each in car.discovery.adverts.values()} == {"a", "b"}
    assert car.discovery.online("charger") == 6
    assert await world.found_near(car, radius_m=500) == ["a"]
    assert await world.found_near(car, centre_m=(4_900.0, 0.0), count=1) == ["f"]
    assert await world.found_near(car, count=1, suits=lambda each: each.agent in "de") == ["d"]


async def test_nearby_search_waits_until_a_seller_appears(world: World) -> None:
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


async def test_sellers_whose_state_has_no_position_are_found_nearby(world: World) -> None:
    """Their adverts are read wherever they are."""
    car = await world.member("car", role="vehicle")
    for name, member in (await world.street("a", "b", "c")).items():
        if name != "a":
            topic = member.presence.address.topic(TopicKind.STATE)
            world.broker.publish(topic, state(online=True, boot=1), retained=True)
    assert await world.found_near(car, count=1, radius_m=1_500) == ["a", "b"]


async def test_seller_is_still_found_nearby_after_someone_publishes_a_false_position_for_it(
    world: World,
) -> None:
    car = await world.member("car", role="vehicle")
    north = (await world.street("north"))["north"]
    far = AgentState(online=True, boot=1, position_m=(9e9, 9e9))
    topic = north.presence.address.topic(TopicKind.STATE)
    world.broker.publish(topic, msgspec.json.encode(far), retained=True)
    assert await world.found_near(car, radius_m=100) == ["north"]


async def test_fake_nearby_sellers_without_adverts_do_not_displace_real_ones_in_a_search(
    world: World,
) -> None:
    car = await world.member("car", role="vehicle")
    await world.street("a", "b")
    near = msgspec.json.encode(AgentState(online=True, boot=1, position_m=(0.0, 0.0)))
    for number in range(5):
        world.broker.publish(f"tangleway/1/test/charger/x{number}/state", near, retained=True)
    assert await world.found_near(car) == ["a", "b"]


async def test_flood_of_forged_states_does_not_hide_real_sellers(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A car that cannot store all states reads the adverts of all sellers."""
    monkeypatch.setattr("tangleway.runtime.discovery.directory.ONLINE_MAX", 5)
    car = await world.member("car", role="vehicle")
    near = msgspec.json.encode(AgentState(online=True, boot=1, position_m=(0.0, 0.0)))
    for number in range(9):
        world.broker.publish(f"tangleway/1/test/charger/x{number}/state", near, retained=True)
    await world.street("a", "b", "c")
    assert await world.found_near(car, radius_m=1_500) == ["a", "b"]


async def test_search_finishes_although_an_attacker_publishes_continuously(world: World) -> None:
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


async def test_seller_looked_up_by_name_is_found_once_it_comes_online(world: World) -> None:
    """A car that has just restarted does not know its advert yet."""
    car = await world.member("car", role="vehicle")
    key = KeyPair.from_seed(b"a".ljust(32)).public_key
    assert await car.discovery.find("charger", 0.0, agent="a") == []
    for _ in range(10):
        await world.clock.advance(UNUSED_S / 5)
        assert car.discovery.advert_of(key, role="charger", agent="a") is None
    await world.street("a")
    assert car.discovery.advert_of(key, role="charger", agent="a") is not None


async def test_idle_car_subscribes_only_to_its_current_seller_until_the_next_search(
    world: World,
) -> None:
    """The next search finds what has changed since."""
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


async def test_long_search_still_finds_a_seller_that_appears_minutes_later(world: World) -> None:
    car = await world.member("car", role="vehicle")
    finding = asyncio.create_task(car.discovery.find("charger", 5 * UNUSED_S, agent="a"))
    for _ in range(10):
        await world.clock.advance(UNUSED_S / 5)
    await world.street("a")
    await world.clock.advance(SILENCE_S)
    assert [advert.agent for advert in await finding] == ["a"]


async def test_search_by_name_reads_only_that_sellers_advert(world: World) -> None:
    car = await world.member("car", role="vehicle")
    await world.street("a", "b", "c")
    [advert] = await car.discovery.find("charger", 0.0, agent="b")
    assert advert.agent == "b"
    assert len(car.discovery.adverts) == 1


async def test_advert_is_renewed_so_the_seller_stays_listed(world: World) -> None:
    car = await world.member("car", role="vehicle")
    north = await world.member("north")
    await north.offer()
    await world.found(car)
    first = world.advert(north)
    for _ in range(10):
        await world.clock.advance(REFRESH_S)
    assert world.advert(north).issued_at_us > first.expires_at_us
    assert await world.found(car) == ["north"]


async def test_advert_is_reissued_soon_after_the_clock_is_corrected(world: World) -> None:
    """Buyers ignore an advert from the future; they need not wait for the usual renewal."""
    north = await world.member("north")
    await north.offer()
    right = ManualClock(now_us=world.clock.now_us() - 3_600 * SECOND_US)
    north.discovery.go_by(right)
    await world.clock.advance(CHECK_S)
    assert world.advert(north).issued_at_us == right.now_us()


async def test_repeatedly_overwritten_advert_is_republished_after_a_short_delay(
    world: World,
) -> None:
    """A seller republishes at most once a second."""
    north, other = await world.member("north"), await world.member("other")
    await north.offer()
    topic = north.presence.address.topic(TopicKind.ADVERT)
    for number in range(3):
        other.link.retain(topic, b"%d" % number)
        await pass_turns()
    assert world.broker.kept[topic] == b"2"
    await world.clock.advance(CHECK_S)
    assert world.advert(north).endpoint == "tcp://127.0.0.1:6000"


async def test_disconnected_seller_is_dropped_when_its_advert_expires(world: World) -> None:
    car = await world.member("car", role="vehicle")
    north = await world.member("north")
    await north.offer()
    assert await world.found(car) == ["north"]
    world.broker.part(north.link)
    north.link._is_up = False
    await world.clock.advance(LIFETIME_S + CLOCK_SKEW_S)
    assert await world.found(car) == []


async def test_buyers_see_an_updated_or_withdrawn_advert(world: World) -> None:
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


async def test_seller_is_hidden_by_its_last_will_and_listed_again_after_reconnecting(
    world: World,
) -> None:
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


async def test_online_seller_overwrites_its_own_late_last_will(world: World) -> None:
    car = await world.member("car", role="vehicle")
    north = await world.member("north", boot=7)
    await north.offer()
    topic = north.presence.address.topic(TopicKind.STATE)
    for boot in (6, 7):
        world.broker.publish(topic, north.presence._state_payload(online=False), retained=True)
        assert world.state(north) == AgentState(online=True, boot=7, position_m=PLACE_M), boot
        await world.clock.advance(RESTORE_INTERVAL_S)
    assert await world.found(car) == ["north"]


async def test_cleared_or_overwritten_advert_is_republished(world: World) -> None:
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


async def test_two_agents_with_the_same_name_cause_no_message_storm(world: World) -> None:
    """They overwrite each other's state, but only slowly."""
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
async def test_second_agent_with_the_same_name_triggers_a_warning(world: World, boot: int) -> None:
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


async def test_own_last_wills_after_outages_are_not_mistaken_for_a_duplicate_agent(
    world: World,
) -> None:
    """Each outage of the broker may bring the agent its own last will."""
    north = await world.member("north")
    will = msgspec.json.encode(AgentState(online=False, boot=1))
    for _ in range(FOREIGN_MESSAGES_MAX):
        await world.clock.advance(RIVAL_S)
        world.broker.publish(north.presence.address.topic(TopicKind.STATE), will, retained=True)
    assert not north.discovery.trouble


async def test_clean_shutdown_clears_the_advert_and_publishes_an_ended_state(world: World) -> None:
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


async def test_agent_that_stops_on_an_error_is_published_as_offline_but_not_ended(
    world: World,
) -> None:
    async with AsyncExitStack() as stack:
        here = World(stack)
        north = await here.member("north")
        with pytest.raises(RuntimeError):
            async with north.discovery:
                raise RuntimeError("stopped because of a bug")
        assert here.state(north) == AgentState(online=False, boot=1)


async def test_telemetry_reaches_subscribers_with_timestamps_and_is_not_retained(
    world: World,
) -> None:
    """It has both the real and the simulated time."""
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


async def test_telemetry_replaces_session_ids_with_stable_public_ids(world: World) -> None:
    """Subscribers can distinguish sessions, but do not learn the id of a parked car's."""
    north = await world.member("north")
    received: list[bytes] = []
    north.link.listen("tangleway/1/test/+/+/telemetry", lambda _, payload: received.append(payload))
    for dialogue in ("ab" * 16, "ab" * 16, "cd" * 16):
        north.telemetry.publish("session", dialogue=dialogue)
    await world.clock.advance(1)
    reported = [json.loads(payload)["dialogue"] for payload in received]
    assert reported == [public_id("ab" * 16), reported[0], public_id("cd" * 16)]
    assert len({*reported, "ab" * 16, "cd" * 16}) == 4


async def test_oversized_telemetry_is_dropped_and_logged(world: World) -> None:
    north = await world.member("north")
    received: list[tuple[str, bytes]] = []
    north.link.listen("tangleway/1/test/+/+/telemetry", lambda *each: received.append(each))
    with structlog.testing.capture_logs() as lines:
        north.telemetry.publish("meter", text="x" * 20_000)
    assert received == []
    assert [line["event"] for line in lines] == ["telemetry is too large and was not sent"]


def test_state_message_is_parsed_and_adverts_and_malformed_messages_are_ignored() -> None:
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
