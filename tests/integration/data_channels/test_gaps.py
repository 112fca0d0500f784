"""The commands of a channel lose no reading without saying so."""

import asyncio
import re
import time
from calendar import timegm

import pytest

from tests.golden.stranger_channels import judge
from tests.integration.data_channels.data_bench import Cable
from tests.integration.support.whole_site import released_sources
from tests.released.releases import LAST_RELEASE
from tests.support.patience import until

TOPIC = ("--topic", "tele/#", "--keep", "air.jsonl")
ABSENT = "was stopped, cut off from its source or overloaded between"


def periods(text):
    found = re.findall(f"{ABSENT} (.*?) and (.*?) UTC", text)
    return [[timegm(time.strptime(end, "%Y-%m-%d %H:%M:%S")) for end in each] for each in found]


async def listening_publisher(bench, **given):
    before = bench.broker.err.count("tele/#")
    publisher = await bench.publisher(*TOPIC, **given)
    await bench.broker.tells("tele/#", before + 1)
    return publisher


@pytest.mark.parametrize("trouble", ["stopped", "cut off"])
async def test_readers_and_verify_name_the_time_in_which_a_publisher_missed_its_topic(
    bench, trouble
):
    async with Cable(bench.port).laid() as cable:
        reader = await bench.reader("--keep", "city.jsonl")
        publisher = await listening_publisher(bench, url=cable.url)
        await bench.send("tele/hall", "before")
        await reader.prints("before")
        assert reader.err == ""

        await publisher.stop() if trouble == "stopped" else cable.pull()
        await bench.send("tele/hall", "lost")
        lost_s = time.time()
        cable.is_in = True
        if trouble == "stopped":
            await listening_publisher(bench)
        await reader.tells(ABSENT)  # No further reading is needed for that.
        await bench.send("tele/hall", "after")
        await reader.prints("after")
        late = await bench.reader("--keep", "late.jsonl", "--count", "2")
        assert await late.ended() == 0

    assert reader.lines == late.lines == ["before", "after"]
    ((after_s, until_s),) = periods(reader.err)
    assert after_s <= lost_s <= until_s
    verified = bench.verify("late.jsonl").stdout
    assert periods(late.err) == periods(verified) == [[after_s, until_s]]
    assert "0 were not received" not in verified
    assert len(bench.proved("air.jsonl")[1]["absences"]) == 1
    stranger = judge((bench.folder / "late.jsonl").read_text("utf-8"), bench.channel, "")
    assert stranger.messages == [b"before", b"after"]


async def test_burst_of_a_sensor_arrives_whole_or_the_reader_is_told(bench, server_program):
    reader = await bench.reader("--keep", "city.jsonl")
    await listening_publisher(bench)
    readings = [str(number) for number in range(5_000)]
    words = ("-h", "127.0.0.1", "-p", str(bench.port), "-q", "1", "-t", "tele/hall", "-l")
    sensor = await asyncio.create_subprocess_exec(
        server_program("mosquitto_pub"), *words, stdin=asyncio.subprocess.PIPE
    )
    await sensor.communicate("\n".join(readings).encode() + b"\n")
    await bench.send("tele/hall", "end")
    await reader.prints("end")
    assert reader.lines[:-1] == readings or ABSENT in reader.err


async def test_each_run_with_count_or_a_failing_output_continues_with_the_next_message(bench):
    publisher = await bench.publisher("--keep", "air.jsonl")
    for number, first in enumerate((0, 10), 1):
        publisher.say(*range(first, first + 10))
        await until(lambda number=number: bench.slices("air.jsonl") >= number)

    printed = []
    for count in (3, 3, None, 7, None, 7):
        words = ("subscribe", bench.channel, "--mqtt", bench.url, "--keep", "city.jsonl")
        if count is None:
            with open("/dev/full", "wb") as full:  # noqa: ASYNC230, PTH123
                assert await bench.start(*words, stdout=full).ended() != 0
            continue
        reader = bench.start(*words, "--count", str(count))
        assert (await reader.ended(), len(reader.lines), reader.err) == (0, count, "")
        printed += reader.lines

    texts, summary = bench.proved("city.jsonl")
    assert printed == texts == [str(number) for number in range(20)]
    assert (summary["missing"], summary["gaps"]) == (0, [])


async def test_last_releases_reader_reads_slices_with_absences_and_files_with_unread_messages(
    bench, tmp_path_factory
):
    old = released_sources(LAST_RELEASE, tmp_path_factory.mktemp("released"))
    reader = await bench.reader("--json", sources=old)
    for run in (1, 2):
        publisher = await listening_publisher(bench)
        await asyncio.gather(*(bench.send("tele/hall", str(run)) for _ in range(2)))
        await until(lambda run=run: len(reader.lines) == 2 * run)
        if run == 1:
            await publisher.stop()
    assert all('"topic": "tele/hall"' in line for line in reader.lines)
    assert len(periods(reader.err)) == len(reader.err.splitlines()) == 1

    for _ in range(4):
        words = ("--mqtt", bench.url, "--keep", "city.jsonl", "--count", "1")
        new = bench.start("subscribe", bench.channel, *words)
        assert await new.ended() == 0
    check = bench.start("verify", "city.jsonl", "--channel", bench.channel, sources=old)
    assert await check.ended() == 0, check.err
    assert check.lines[-1].startswith("valid: 4 genuine messages")
