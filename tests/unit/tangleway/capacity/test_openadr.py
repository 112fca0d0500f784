"""A site does what a server of OpenADR 3 says; a client of others judges the server."""

import asyncio
import contextlib
import random
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from http import HTTPStatus
from pathlib import Path

import pytest
import structlog
from msgspec.structs import replace

from tangleway.capacity import (
    ConnectionSetup,
    ImportCapacity,
    OperatorLink,
    OperatorSettings,
    openadr,
)
from tangleway.capacity.openadr_events import (
    EventInterval,
    GridEvent,
    IntervalPeriod,
    Payload,
    PayloadUnit,
    TypedTarget,
    allowed_w,
    applies_to,
    unreadable_values,
)
from tangleway.capacity.operator_limits import OperatorState
from tangleway.lab.fakes.openadr import LIMIT, SUBSCRIPTION, FakeOpenAdr
from tangleway.runtime import SystemClock, UnknownDriverError, end_tasks
from tests.support.drivers.setups import fake_setup
from tests.support.patience import until

NIGHT_S = 1_675_987_200.0
"""2023-02-10, midnight. [s since 1970]"""


def event(kind: str, *powers_kw: float, each: str = "PT30M", **more: object) -> GridEvent:
    """Return an event of some intervals that begins at midnight."""
    return GridEvent(
        interval_period=IntervalPeriod(start="2023-02-10T00:00:00.000Z", duration=each),
        intervals=tuple(
            EventInterval(payloads=(Payload(type=kind, values=(kw,)),)) for kw in powers_kw
        ),
        **more,  # type: ignore[arg-type]
    )


def test_limits_apply_in_their_intervals_and_the_subscribed_capacity_applies_afterwards() -> None:
    """Reservations add to the subscription, and an urgent event takes precedence."""
    events = [
        event(LIMIT, 10.0, 8.0),
        event(SUBSCRIPTION, 25.0, each="P9999Y"),
        event("IMPORT_CAPACITY_RESERVATION", 5.0, each="PT2H"),
    ]
    hours = (-0.1, 0.0, 0.5, 1.0, 2.0)
    allowed = [allowed_w(events, NIGHT_S + hour * 3_600) for hour in hours]
    assert allowed == [None, 10_000, 8_000, 30_000, 25_000]
    assert allowed_w([*events, event(LIMIT, 12.0, priority=0)], NIGHT_S) == 12_000


ALWAYS = IntervalPeriod(start="0001-01-01", duration="P9999Y")
"""How a server says "now, and until further notice"."""


@pytest.mark.parametrize(
    ("of_event", "of_interval"),
    [(None, None), (ALWAYS, None), (None, ALWAYS), (IntervalPeriod(duration="P9999Y"), None)],
)
def test_limit_without_a_start_time_applies_immediately(
    of_event: IntervalPeriod | None, of_interval: IntervalPeriod | None
) -> None:
    """It does until the event is gone, or cancelled: then it has no length."""
    payloads = (Payload(type=LIMIT, values=(10.0,)),)
    interval = EventInterval(payloads=payloads, interval_period=of_interval)
    limit = GridEvent(intervals=(interval,), interval_period=of_event)
    assert allowed_w([limit], NIGHT_S) == 10_000
    cancelled = IntervalPeriod(start="0001-01-01", duration="PT0S")
    gone = GridEvent(intervals=(EventInterval(payloads=payloads),), interval_period=cancelled)
    assert allowed_w([gone], NIGHT_S) is None


def test_interval_with_start_0001_01_01_begins_when_the_previous_one_ends() -> None:
    """The first of an event begins with the event."""
    at_once = IntervalPeriod(start="0001-01-01T00:00:00Z", duration="PT1H")
    intervals = tuple(
        EventInterval(payloads=(Payload(type=LIMIT, values=(each,)),), interval_period=at_once)
        for each in (10.0, 8.0)
    )
    begins = IntervalPeriod(start="2023-02-10T00:00:00Z")
    limit = GridEvent(intervals=intervals, interval_period=begins)
    allowed = [allowed_w([limit], NIGHT_S + hour * 3_600) for hour in (-0.5, 0.5, 1.5, 2.5)]
    assert allowed == [None, 10_000, 8_000, None]


def in_units(units: str, *values: object) -> GridEvent:
    """Return an event with a limit that always holds, in some unit."""
    return GridEvent(
        intervals=(EventInterval(payloads=(Payload(type=LIMIT, values=values),)),),
        payload_descriptors=(PayloadUnit(payload_type=LIMIT, units=units),),
    )


@pytest.mark.parametrize(
    ("limit", "words"),
    [
        (in_units("AMPS", 16), "16 AMPS"),
        (in_units("KVA", 11.0), "11.0 KVA"),
        (in_units("KW", "ten"), "ten KW"),
        (in_units("KW", -5), "-5 KW"),
        (in_units("KW"), " KW"),
    ],
)
def test_limit_with_an_unreadable_value_or_unit_applies_the_failsafe_limit(
    limit: GridEvent, words: str
) -> None:
    """A lower limit that can be read still takes precedence."""
    assert allowed_w([limit], NIGHT_S, unreadable_w=6_000) == 6_000
    assert allowed_w([limit, event(LIMIT, 5.0)], NIGHT_S, unreadable_w=6_000) == 5_000
    assert unreadable_values([limit], NIGHT_S) == [f"{LIMIT} {words}"]


@pytest.mark.parametrize(
    ("name", "allowed", "words"),
    [
        ("CONSUMPTION_POWER_LIMIT", 4_000, []),
        ("SITE_CURRENT_LIMIT", 6_000, ["SITE_CURRENT_LIMIT 4.0 KW"]),
        ("EXPORT_CAPACITY_LIMIT", None, []),
    ],
)
def test_import_limit_applies_export_limit_is_ignored_and_unknown_type_means_failsafe(
    name: str, allowed: int | None, words: list[str]
) -> None:
    """Operators invent names; an unknown type that is called a limit counts as the failsafe."""
    limit = event(name, 4.0)
    assert allowed_w([limit], NIGHT_S, unreadable_w=6_000) == allowed
    assert unreadable_values([limit], NIGHT_S) == words


@pytest.mark.parametrize(
    ("times", "words"),
    [
        (IntervalPeriod(start="10.02.2023 00:00", duration="PT1H"), "from 10.02.2023 00:00"),
        (IntervalPeriod(start="2023-02-09T00:00:00Z", duration="1 day"), "for 1 day"),
    ],
)
def test_limit_with_an_unreadable_time_applies_the_failsafe_limit(
    times: IntervalPeriod, words: str
) -> None:
    """The alert names the time."""
    limit = event(LIMIT, 10.0)
    for wrong in (
        replace(limit, interval_period=times),
        replace(limit, intervals=(replace(limit.intervals[0], interval_period=times),)),
    ):
        assert allowed_w([wrong], NIGHT_S, unreadable_w=6_000) == 6_000
        assert unreadable_values([wrong], NIGHT_S) == [f"{LIMIT} {words}"]


def test_the_duration_of_an_event_repeats_or_cuts_its_intervals() -> None:
    """A daily schedule holds each day (*User Guide*, 7.3)."""
    daily = event(LIMIT, 10.0, 8.0, each="PT12H", duration="P9999Y")
    assert [allowed_w([daily], NIGHT_S + hour * 3_600) for hour in (-1, 1, 13, 25, 37)] == [
        None,
        10_000,
        8_000,
        10_000,
        8_000,
    ]
    cut = event(LIMIT, 10.0, 8.0, each="PT12H", duration="PT6H")
    assert [allowed_w([cut], NIGHT_S + hour * 3_600) for hour in (5, 7, 13)] == [10_000, None, None]


def test_event_targeted_at_another_site_does_not_apply() -> None:
    """Before 3.1 targets had types; an event without targets is for everybody."""
    ours, theirs = event(LIMIT, 40.0, targets=("ean-1",)), event(LIMIT, 5.0, targets=("ean-2",))
    older = event(LIMIT, 5.0, targets=(TypedTarget(values=("ean-2",)),))
    reported = [applies_to(each, ["ean-1"]) for each in (ours, theirs, older, event(LIMIT, 5.0))]
    assert reported == [True, False, False, True]
    assert applies_to(theirs, [])


@asynccontextmanager
async def serving(**options: str) -> AsyncIterator[FakeOpenAdr]:
    """Let a server answer for the length of a block."""
    setup = fake_setup("http://127.0.0.1:0/openadr3/3.1.0", name="capacity", options=options)
    fake = FakeOpenAdr(setup)
    running = asyncio.create_task(fake.run())
    await until(lambda: fake.url)
    try:
        yield fake
    finally:
        await end_tasks(running)


@pytest.mark.heavy
async def test_site_applies_and_lifts_the_limit_from_an_openadr_server(tmp_path: Path) -> None:
    secret = tmp_path / "secret"
    secret.write_text("hush")
    secret.chmod(0o600)
    async with serving(secret="hush") as fake:
        fake.announce(LIMIT, 40_000)
        clock = SystemClock()
        options = {"client_id": "ven", "secret_file": str(secret), "url": fake.url, "poll_s": 1}
        capacity = ImportCapacity(100_000, clock=clock)
        settings = OperatorSettings(driver="openadr", options=options)
        setup = ConnectionSetup(options=options, clock=clock, random=random.Random(1))
        link = OperatorLink(settings, capacity, setup=setup)
        assert capacity.power_w() == 4_200
        following = asyncio.create_task(link.run())
        await until(lambda: capacity.power_w() == 40_000)
        await fake.controls["lift"].act([])
        await until(lambda: capacity.power_w() == 100_000)
        await end_tasks(following)


async def test_unreadable_limit_is_reported_and_applies_the_failsafe_limit(tmp_path: Path) -> None:
    """Its unit is that of its program; events for other connections change nothing."""
    secret = tmp_path / "secret"
    secret.write_text("hush")
    secret.chmod(0o600)
    async with serving(secret="hush") as fake:
        fake.announce(LIMIT, 5_000, targets=["ean-2"])
        fake.announce(LIMIT, 16_000, targets=["ean-1"])
        fake._events[1]["payloadDescriptors"] = None
        fake.program_units = [{"payloadType": LIMIT, "units": "AMPS"}]
        clock = SystemClock()
        options = {"url": fake.url, "poll_s": 1, "targets": ["ean-1"]}
        options |= {"client_id": "ven", "secret_file": str(secret)}
        capacity = ImportCapacity(100_000, clock=clock)
        settings = OperatorSettings(driver="openadr", options=options, failsafe_w=7_000)
        setup = ConnectionSetup(options=options, clock=clock, random=random.Random(1))
        link = OperatorLink(settings, capacity, setup=setup)
        following = asyncio.create_task(link.run())
        await until(lambda: link.state is OperatorState.LIMITED)
        assert capacity.power_w() == 7_000
        assert f"{LIMIT} 16.0 AMPS" in link.fault
        await end_tasks(following)


@asynccontextmanager
async def listening(
    fake: FakeOpenAdr, folder: Path, *, secret: str = "secret", failsafe_w: int = 0, **more: object
) -> AsyncIterator[tuple[ImportCapacity, OperatorLink]]:
    """Let a site of 100 kW hear a server for the length of a block."""
    file = folder / "secret"
    file.write_text(secret)
    file.chmod(0o600)
    options = {"url": fake.url, "poll_s": 1, "client_id": "ven", "secret_file": str(file)} | more
    settings = OperatorSettings(
        driver="openadr", options=options, failsafe_w=failsafe_w, heartbeat_s=2.0
    )
    clock = SystemClock()
    capacity = ImportCapacity(100_000, clock=clock)
    setup = ConnectionSetup(options=options, clock=clock, random=random.Random(1))
    link = OperatorLink(settings, capacity, setup=setup)
    following = asyncio.create_task(link.run())
    try:
        yield capacity, link
    finally:
        await end_tasks(following)


@pytest.mark.parametrize(("reported_w", "silent_w"), [(10_000, 10_000), (None, 50_000)])
@pytest.mark.heavy
async def test_known_schedule_still_applies_while_the_server_is_silent(
    tmp_path: Path, reported_w: int | None, silent_w: int
) -> None:
    """A higher failsafe limit does not lift it, but applies if there was no event."""
    async with serving() as fake, listening(fake, tmp_path, failsafe_w=50_000) as received:
        capacity, link = received
        if reported_w:
            fake.announce(LIMIT, reported_w)
        await until(lambda: capacity.power_w() == (reported_w or 100_000))
        await fake.controls["cut"].act([])
        if reported_w is None:
            await until(lambda: link.state is OperatorState.FAILSAFE)
        asked_at_s = capacity._clock.story_s()
        await until(lambda: capacity._clock.story_s() > asked_at_s + 3)
        assert capacity.power_w() == silent_w


@pytest.mark.parametrize(("is_old", "questions"), [(False, 1), (True, 4)])
async def test_pages_of_expired_events_do_not_hide_an_active_limit(
    tmp_path: Path, *, is_old: bool, questions: int
) -> None:
    """A 3.1 server omits them; an older one that refuses the filter is asked without it."""
    async with serving() as fake:
        for _ in range(openadr.PAGE * 2):
            fake.announce(LIMIT, 5_000, lasts_s=1, from_s=-60)
        fake.announce(LIMIT, 30_000)
        asked: list[str] = []
        answer = fake.get

        def get(path: str, authorization: str) -> object:
            asked.append(path)
            if "active" in path and is_old:
                return HTTPStatus.BAD_REQUEST, {}
            return answer(path, authorization)

        fake.get = get  # type: ignore[method-assign, assignment]
        async with listening(fake, tmp_path) as (capacity, _):
            await until(lambda: capacity.power_w() == 30_000)
    assert len([path for path in asked if "/events" in path]) >= questions


async def test_oauth_token_is_requested_with_the_configured_scope(tmp_path: Path) -> None:
    """Without the scope there is no token, and the site stays at its failsafe limit."""
    async with serving(scope="read_targets") as fake:
        fake.announce(LIMIT, 30_000, targets=["ean-1"])
        right = {"scope": "read_targets", "targets": ["ean-1"]}
        async with listening(fake, tmp_path, **right) as (capacity, _):  # type: ignore[arg-type]
            await until(lambda: capacity.power_w() == 30_000)
        with structlog.testing.capture_logs() as reported:
            async with listening(fake, tmp_path) as (capacity, _):
                await until(lambda: reported)
                assert capacity.power_w() == 4_200


def test_poll_interval_longer_than_the_heartbeat_timeout_is_refused() -> None:
    """The site would fall to its failsafe between two answers."""
    options, clock = {"url": "http://127.0.0.1:9", "poll_s": 300}, SystemClock()
    settings = OperatorSettings(driver="openadr", options=options)
    setup = ConnectionSetup(options=options, clock=clock, random=random.Random(1))
    with pytest.raises(UnknownDriverError, match=r"every 300 s, .* only 120 s"):
        OperatorLink(settings, ImportCapacity(100_000, clock=clock), setup=setup)


async def test_endlessly_slow_server_response_times_out(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Each byte comes in time, the answer does not; the site can ask again."""
    monkeypatch.setattr("tangleway.devices.http_client.ANSWER_S", 0.3)

    async def drip(_reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 1000000\r\n\r\n")
        with contextlib.suppress(OSError):
            while True:
                writer.write(b" ")
                await writer.drain()
                await asyncio.sleep(0)
        writer.close()
        with contextlib.suppress(OSError):
            await writer.wait_closed()
        ended.set()

    ended = asyncio.Event()
    server = await asyncio.start_server(drip, "127.0.0.1", 0)
    async with server:
        url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        with structlog.testing.capture_logs() as reported:
            setup = ConnectionSetup(
                options={"url": url}, clock=SystemClock(), random=random.Random(1)
            )
            assert not await openadr.OpenAdrOperator(setup)._update_events()
        await ended.wait()
    assert "the answer takes longer than 0.3 s" in reported[0]["reason"]


def test_plain_http_url_of_a_remote_server_logs_a_warning() -> None:
    """The warning comes before anything is sent."""
    with structlog.testing.capture_logs() as reported:
        for url in ("http://grid.example", "https://grid.example", "http://127.0.0.1:9"):
            options = {"url": url}
            openadr.OpenAdrOperator(
                ConnectionSetup(options=options, clock=SystemClock(), random=random.Random(1))
            )
    assert [each["url"] for each in reported] == ["http://grid.example"]


@pytest.mark.heavy
async def test_third_party_openadr_client_can_read_the_fake_server() -> None:
    """`toadr3` gets a token and finds the limit in the events."""
    toadr3 = pytest.importorskip("toadr3", reason="uv sync installs it")
    async with serving() as fake:
        fake.announce(LIMIT, 40_000, 20_000, lasts_s=1_800)
        config = toadr3.OAuthScopeConfig(
            token_url=f"{fake.url}/auth/token",
            grant_type="client_credentials",
            scope="read_all",
            client_id="ven",
            client_secret="secret",
        )
        async with toadr3.ToadrClient(fake.url, config) as client:
            [found] = await client.get_events(program_id="capacity")
            [program] = await client.get_programs()
    assert program.id == found.program_id == "capacity"
    assert [each.payloads[0].values for each in found.intervals] == [[40.0], [20.0]]
    assert str(found.intervals[0].payloads[0].type) == LIMIT
