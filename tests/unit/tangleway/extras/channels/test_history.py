"""A reader gets what it has missed and was allowed to read, or reports the gap."""

import random
import re
from unittest import mock

import pytest

from tangleway.extras.channels import ReaderFile, SliceKey
from tangleway.extras.channels.errors import MessageTooLargeError
from tangleway.extras.channels.frames import joined_messages, seal_message
from tangleway.extras.channels.history_pages import NO_KEY, HistoryRequest
from tangleway.extras.channels.publishing import publish_each
from tangleway.extras.channels.sources import WAITING_MAX, messages_from
from tangleway.runtime.clock import ManualClock
from tests.support.patience import beside
from tests.support.shares import slow_after
from tests.unit.tangleway.extras.channels.channel_bench import CHANNEL, CITY, STRANGER, Air

pytestmark = pytest.mark.heavy

TOPICS = "tangleway/1/berlin/data/air/"


@pytest.fixture
def air(tmp_path):
    return Air(tmp_path)


def entry(name, key_pair):
    return f'[[reader]]\nname = "{name}"\nkey = "{key_pair.public_key.hex()}"\n'


BOTH = entry("stranger", STRANGER) + entry("city", CITY)


class Listed:
    """A file of readers, whose changes reach the publisher as they do in the command."""

    def __init__(self, air, text):
        self.air, self.path = air, air.folder / "readers.toml"
        self.path.write_text(text)
        self.file = ReaderFile(self.path, told=air.notices.append)

    def change(self, text):
        self.path.unlink(missing_ok=True)
        if text is not None:
            self.path.write_text(text)
        assert self.file.refresh()
        self.air.channel.review_readers()


@pytest.mark.parametrize("keep", [None, "kept.jsonl"])
async def test_reader_that_was_offline_catches_up_although_nothing_new_is_published(air, keep):
    async with air.publisher(), air.reader(keep=keep) as ear:
        await air.say(1)
        ear.link.lose()
        await air.say(2, 3, 4)
        ear.link.find_again()
        await air.clock.advance(3)
    assert (ear.read, ear.told) == (list("1234"), [])


async def test_reader_catches_up_if_a_retained_annex_has_overtaken_its_first_slice(air):
    """In a burst, a link sends retained messages before those that wait."""
    async with air.publisher():
        with mock.patch.object(air.broker, "publish") as waiting:
            await air.say(1)
        await air.say(2, 3)
        async with air.reader() as ear:
            for call in waiting.call_args_list:
                air.broker.publish(*call.args, retained=False)
            await air.clock.advance(3)
    assert (ear.read, ear.told) == (list("123"), [])


async def test_reader_with_a_new_file_gets_the_whole_history_and_one_without_only_news(air):
    async with air.publisher():
        await air.say(1, 2)
        async with air.reader(keep="kept.jsonl") as keeping, air.reader() as late:
            await air.say(3)
    assert (keeping.read, late.read, keeping.told + late.told) == (list("123"), ["3"], [])


async def test_without_history_a_gap_is_reported_once_with_its_size_even_across_a_restart(air):
    async with air.reader(keep="kept.jsonl") as ear:
        async with air.publisher(keep=False) as channel:
            await air.say(1)
            ear.link.lose()
            channel.publish(b"2")
            await air.say(3, 4)
        async with air.publisher(keep=False):
            ear.link.find_again()
            await air.clock.advance(3)
            assert len(ear.told) == 1
            await air.say(5)
    assert ear.read == ["1", "5"]
    assert ear.told == [
        (
            "3 messages between 2027-01-15 08:00:03 and 2027-01-15 08:00:06 UTC did not arrive: the"
            " publisher does not resend them"
        )
    ]
    found, _ = air.verified("kept.jsonl")
    assert (found.missing_slices, [gap.messages for gap in found.gaps]) == (2, [3])


async def test_history_stays_within_its_limit_and_a_reader_reports_what_was_deleted(air):
    async with air.publisher(keep_mb=0.01), air.reader(keep="kept.jsonl") as ear:
        await air.say(0)
        ear.link.lose()
        await air.say(*range(1, 40))
        ear.link.find_again()
        await air.clock.advance(3)
    assert sum(path.stat().st_size for path in air.folder.glob("air.jsonl*")) < 12_000
    assert "air.jsonl.old: copy that file" in air.notices[0]
    oldest = int(ear.read[1])
    assert ear.read[1:] == air.verified("air.jsonl.old")[1] + air.verified("air.jsonl")[1]
    (gap,) = ear.told
    assert gap.startswith(f"{oldest - 1} messages between")


async def test_slices_of_the_largest_messages_are_resent_in_pages_that_brokers_accept(air):
    sizes = []
    async with air.publisher() as channel:
        air.link.listen(f"{TOPICS}history/+", lambda _topic, page: sizes.append(len(page)))
        for _ in range(40):
            channel.publish(b"x" * 32_768)
        async with air.reader(keep="kept.jsonl") as ear:
            await air.clock.advance(5)
    assert (len(ear.read), ear.told) == (40, [])
    assert max(sizes) < 256 * 1_024


async def test_reader_waits_for_a_publisher_that_is_offline_and_says_so(air):
    async with air.publisher():
        await air.say(1, 2)
    async with air.reader(keep="kept.jsonl") as ear:
        await air.clock.advance(300)
        async with air.publisher():
            await air.say(3)
            await air.clock.advance(3)
    assert ear.read == list("123")
    (notice,) = ear.told
    assert notice.startswith("waiting for missed messages: the publisher is offline, or")


async def test_reader_reports_the_gap_and_continues_if_the_broker_drops_its_requests(air):
    async with air.publisher(), air.reader(keep="kept.jsonl") as ear:
        await air.say(0)
        ear.link.publish = lambda _topic, _payload: None
        ear.link.lose()
        await air.say("lost")
        ear.link.find_again()
        await air.say(*range(1, 15))
    assert ear.read == [str(number) for number in range(15)]
    assert "check that the broker allows" in ear.told[-2]
    assert ear.told[-1].startswith("1 message between")


async def test_reader_that_may_not_ask_continues_within_a_minute_of_an_hourly_meters_next_slice(
    air,
):
    deliver = air.broker.publish

    def forbid_requests(topic, payload, *, retained):
        if topic != f"{TOPICS}request":
            deliver(topic, payload, retained=retained)

    air.broker.publish = forbid_requests
    async with air.publisher():
        await air.say(0)
        async with air.reader(keep="kept.jsonl") as ear:
            await air.clock.advance(3_600)
            assert f"does not let this reader publish on {TOPICS}request" in ear.told[0]
            await air.say(1)
            await air.clock.advance(58)
            assert ear.read == ["1"]
            await air.say(2)
    assert ear.read == ["1", "2"]
    assert ["cannot ask for missed messages" in each for each in ear.told] == [False, True]


@pytest.mark.parametrize("has_state", [True, False])
async def test_reader_that_was_offline_learns_of_the_publishers_absence_from_its_next_slice(
    air, has_state
):
    async with air.publisher(keep=False) as channel, air.reader(keep="kept.jsonl") as first:
        channel.record_absence()  # The channel's beginning is no gap.
        await air.say(1)
    await air.clock.advance(3_600)
    if not has_state:
        for name in ("air.next", "air.last"):
            (air.folder / name).unlink()
        air.broker.kept.clear()
    async with air.publisher(keep=False) as channel:
        channel.record_absence()
        async with air.reader(keep="kept.jsonl") as second:
            await air.say(2, 3)
    (notice,) = first.told + second.told
    assert re.search("between 2027-01-15 08:00:0. and 2027-01-15 09:00:0. UTC", notice)
    assert len(air.verified("kept.jsonl")[0].absences) == 1


async def test_reader_is_told_if_a_burst_overflows_the_publishers_queue(air):
    async with air.publisher() as channel, air.reader() as ear:
        source = messages_from("tele/#", air.link, missed=channel.record_absence)
        async with beside(publish_each(source, channel.publish, left_out=pytest.fail)):
            await air.clock.advance(1)
            for number in range(WAITING_MAX + 10):
                air.link.publish("tele/hall", b"%d" % number)
            for _ in range(5):
                await air.clock.advance(1)
    assert len(ear.read) == WAITING_MAX
    assert ["overloaded between" in each for each in ear.told] == [True]


async def test_history_has_only_the_periods_in_which_a_reader_was_listed(air):
    listed = Listed(air, "")
    async with air.publisher(readers=listed.file):
        for number, text in enumerate(["", BOTH, entry("stranger", STRANGER), BOTH, ""]):
            listed.change(text)
            await air.say(number)
    async with (
        air.publisher(readers=listed.file),
        air.reader(CITY, keep="city.jsonl") as city,
        air.reader(keep="nobody.jsonl") as nobody,
    ):
        await air.say(5)
        await air.clock.advance(10)
    assert (city.read, nobody.read) == (["1", "3"], [])
    assert any(each.startswith("1 message between") for each in city.told)


async def test_request_with_the_key_of_a_listed_reader_gives_others_nothing_readable(air):
    pages = []
    async with air.publisher(readers=Listed(air, BOTH).file):
        await air.say(1)
        air.link.listen(f"{TOPICS}history/+", lambda _topic, page: pages.append(page))
        for key in (CITY.public_key, NO_KEY, b"\xff" * 32):
            air.link.publish(f"{TOPICS}request", HistoryRequest(bytes(16), key, 0).encode())
        air.link.publish(f"{TOPICS}request", b"noise")
        await air.clock.advance(0)
        await air.clock.advance(1)
    assert [(len(page) > 500, b'"key"' in page) for page in pages] == [
        (True, False),
        (False, False),
    ]


@pytest.mark.parametrize("is_restored", [True, False], ids=["an old copy", "lost"])
async def test_revoked_reader_gets_no_later_slice_if_the_access_log_is_not_current(
    air, is_restored
):
    listed, log = Listed(air, BOTH), air.folder / "air.access.jsonl"
    async with air.publisher(readers=listed.file):
        await air.say("allowed")
        copy = log.read_bytes() if is_restored else b""
        listed.change("")
        await air.say("revoked")
    log.write_bytes(copy)
    async with air.publisher(), air.reader(CITY, keep="city.jsonl") as city:
        await air.say("public")
    assert city.read == ["allowed"] * is_restored + ["public"]


@pytest.mark.parametrize(
    ("mistake", "suspended"),
    [
        (BOTH + 'until = "soon"\n', "city is"),
        (BOTH + "untill = 2020-01-01\n", "city is"),
        (BOTH[:-3] + '"\n', "city is"),
        (BOTH + "until = 01.01.2020\n", "all readers are"),
        (BOTH.replace("[[reader]]", "[[readers]]"), "all readers are"),
        (None, "all readers are"),
    ],
    ids=["date", "field", "key", "syntax", "table", "deleted"],
)
async def test_mistake_suspends_its_readers_until_the_repair_lets_them_catch_up(
    air, mistake, suspended
):
    listed = Listed(air, BOTH)
    async with (
        air.publisher(readers=listed.file),
        air.reader(CITY, keep="city.jsonl") as city,
        air.reader(STRANGER) as other,
    ):
        await air.say(1)
        listed.change(mistake)
        assert air.notices[0].endswith(f"until it is repaired, {suspended} suspended")
        await air.say(2, 3)
        await air.clock.advance(5)
        assert (city.read, len(other.read)) == (["1"], 3 if suspended == "city is" else 1)
        listed.change(BOTH)
        await air.clock.advance(5)
    assert city.read == other.read == list("123")
    assert not any("did not arrive" in each for each in city.told + other.told)


async def test_repair_gives_the_suspended_time_neither_to_a_removed_nor_to_a_new_reader(air):
    listed = Listed(air, entry("city", CITY))
    async with (
        air.publisher(readers=listed.file),
        air.reader(CITY, keep="city.jsonl") as removed,
        air.reader(STRANGER, keep="new.jsonl") as new,
    ):
        await air.say(1)
        listed.change(entry("city", CITY) + "until = 01.01.2020\n")
        await air.say(2)
        listed.change(entry("stranger", STRANGER) + entry("city", CITY) + "until = 2020-01-01\n")
        await air.say(3)
        listed.change(BOTH)
        await air.say(4)
        await air.clock.advance(5)
    assert (removed.read, new.read) == (["1", "4"], ["3", "4"])


async def test_message_that_another_client_adds_is_reported_and_never_passed_on(air):
    def add(place):
        key = SliceKey.parse(CHANNEL, air.broker.kept[f"{TOPICS}keys"], None)
        forged = seal_message(CHANNEL, key, b"99.9", place=place)
        air.link.publish(f"{TOPICS}message", joined_messages([forged]))

    async with air.publisher(keep=False) as channel:
        await air.say("before")
        async with air.reader() as ear:
            add(1)  # to a slice that is signed already
            channel.publish(b"1")
            add(1)  # in the place of the next one
            add(7)
            await air.say(2, 3)
    assert ear.read == list("123")
    assert any("no signature has arrived for 1 message" in each for each in ear.told)
    assert any("is not the publisher's" in each for each in ear.told)


async def test_oversized_first_message_stops_neither_signing_nor_revocation(air):
    listed = Listed(air, BOTH)
    async with air.publisher(keep=False, readers=listed.file) as channel, air.reader(CITY) as ear:
        with pytest.raises(MessageTooLargeError, match="keep it under 32768"):
            channel.publish(bytes(40_000))
        await air.clock.advance(2)
        await air.say(1)
        listed.path.write_text("")
        await air.say(2)
    assert ear.read == ["1"]


async def test_backlog_of_a_restricted_channel_is_read_although_the_newest_key_overtakes_it(air):
    """The broker link sends retained messages first when it reconnects."""
    waiting, retained = [], {}
    async with air.publisher(keep=False, readers=Listed(air, BOTH).file), air.reader(CITY) as ear:
        await air.say(0)
        link = air.link
        link.publish, link.retain = lambda *each: waiting.append(each), retained.__setitem__
        for number in range(1, 15):
            await air.say(number)
            await air.clock.advance(10)
        del link.publish, link.retain
        for each in (*retained.items(), *waiting):
            link.publish(*each)
        await air.say(15)
    assert (ear.read, ear.told) == ([str(number) for number in range(16)], [])


@pytest.mark.parametrize("has_state", [True, False])
async def test_publisher_whose_clock_was_set_back_is_read_if_it_has_its_state(air, has_state):
    await air.clock.advance(86_400)
    async with air.publisher(keep=False), air.reader(keep="kept.jsonl"):
        await air.say("ahead")
    air.clock = ManualClock()
    if not has_state:
        for name in ("air.next", "air.last"):
            (air.folder / name).unlink()
    async with air.publisher(keep=False), air.reader(keep="kept.jsonl") as ear:
        await air.say(1, 2)
    assert ear.read == (["1", "2"] if has_state else [])
    assert ["clock was set back" in each for each in ear.told] == ([] if has_state else [True])
    assert air.verified("kept.jsonl")[0].gaps == []


@pytest.mark.parametrize("seed", slow_after(3, range(100)))
async def test_file_has_each_reading_once_and_in_order_after_random_losses_and_restarts(air, seed):
    chance, count, told = random.Random(seed), 0, []
    deliver = air.broker.publish

    def lossy(topic, payload, *, retained):
        if retained or chance.random() > 0.04:
            deliver(topic, payload, retained=retained)

    air.broker.publish = lossy
    listed = Listed(air, BOTH).file if seed % 2 else None
    for _ in range(3):
        async with air.publisher(readers=listed, messages_max=3) as channel:
            for _ in range(3):
                async with air.reader(CITY, keep="kept.jsonl") as ear:
                    for _ in range(chance.randrange(30)):
                        link = chance.choice((ear.link, air.link))
                        if chance.random() < 0.2:
                            link.lose() if link.is_up else link.find_again()
                        channel.publish(b"%d" % (count := count + 1))
                        await air.clock.advance(chance.choice((0, 0.01, 0.4, 2)))
                told += ear.told
    async with air.publisher(readers=listed), air.reader(CITY, keep="kept.jsonl"):
        await air.clock.advance(30)
    found, messages = air.verified("kept.jsonl")
    assert messages == [str(number + 1) for number in range(count)], told
    assert (found.missing, found.gaps) == (0, [])
    assert len((air.folder / "kept.jsonl").read_bytes().splitlines()) == found.slices
