"""Readings pass through restarts of real processes, and between this version and the last."""

import asyncio
import json
import os
import re
import signal
import subprocess
import time
from pathlib import Path
from random import Random

import pytest

from tangleway.extras.channels import Publisher
from tangleway.runtime import BrokerLink, BrokerSettings, MemoryBroker, MemoryLink, SystemClock
from tangleway.runtime.links.broker_link import WAITING_MESSAGES_MAX
from tests.golden.stranger_channels import judge
from tests.integration.data_channels.data_bench import Cable
from tests.integration.support.whole_site import released_sources
from tests.released.releases import LAST_RELEASE
from tests.support.patience import until
from tests.support.shares import slow_after


def list_readers(bench, **key_pairs):
    (bench.folder / "new.toml").write_text(
        "".join(
            f'[[reader]]\nname = "{name}"\nkey = "{key_pair.public_key.hex()}"\n'
            for name, key_pair in key_pairs.items()
        )
    )
    (bench.folder / "new.toml").replace(bench.folder / "readers.toml")


async def test_1000_readings_survive_all_restarts_and_a_revoked_reader_gets_no_later_one(bench):
    city, former = bench.key("city"), bench.key("former")
    list_readers(bench, city=city, former=former)
    keeping = ("--keep", "air.jsonl", "--readers", "readers.toml")
    reading = ("--keep", "city.jsonl", "--key-file", "city.key")
    readings = [str(number) for number in range(1_000)]

    async def saved(name, count):
        file = bench.folder / name
        await until(lambda: len(re.findall(rb'"AA[\w+/=]{36,46}"', file.read_bytes())) >= count)

    async def publish(first, end):
        publisher.say(*readings[first:end])
        await saved("air.jsonl", end)

    publisher, reader = await bench.publisher(*keeping), await bench.reader(*reading)
    await publish(0, 100)
    await reader.prints(99)

    await bench.broker.stop()
    await publish(100, 400)
    await publisher.stop(signal.SIGKILL)  # Only its file has those readings.
    await bench.start_broker()
    publisher = await bench.publisher(*keeping)
    await publish(400, 500)
    await reader.prints(499)
    assert reader.lines == readings[:500]

    await saved("city.jsonl", 500)  # A reader saves a slice after it has printed it.
    await reader.stop(signal.SIGKILL)
    list_readers(bench, city=city)
    publisher.say(*readings[500:800])
    assert await publisher.stop() == 0
    await bench.broker.stop(signal.SIGKILL)
    await bench.start_broker()
    reader = await bench.reader(*reading)
    publisher = await bench.publisher(*keeping)
    revoked = await bench.reader("--keep", "former.jsonl", "--key-file", "former.key")
    await publish(800, 1_000)
    await reader.prints(999)
    await revoked.prints(499)
    await revoked.tells("this channel is restricted")
    assert (await reader.stop(), await revoked.stop()) == (0, 0)

    texts, summary = bench.proved("city.jsonl")
    assert (texts, summary["missing"], summary["gaps"]) == (readings, 0, [])
    stranger = judge((bench.folder / "city.jsonl").read_text("utf-8"), bench.channel, "")
    assert stranger.messages == [reading.encode() for reading in readings]
    assert (reader.lines, "did not arrive" in reader.err) == (readings[500:], False)
    assert revoked.lines == bench.proved("former.jsonl")[0] == readings[:500]


async def test_reader_killed_while_it_prints_loses_nothing_and_repeats_only_that_slice(bench):
    publisher = await bench.publisher("--keep", "air.jsonl")
    reader = await bench.reader("--keep", "city.jsonl", "--json", stdout=subprocess.PIPE)
    publisher.say("saved")
    await until(lambda: bench.slices("city.jsonl") == 1, "the first slice")
    readings = [f"{number:05000}" for number in range(40)]  # More than a pipe holds.
    publisher.say(*readings)
    before = [await asyncio.to_thread(reader.process.stdout.readline) for _ in range(2)]
    await reader.stop(signal.SIGKILL)
    before += [line for line in reader.process.stdout if line.endswith(b"\n")]

    reader = await bench.reader("--keep", "city.jsonl", "--json")
    await until(lambda: readings[-1] in "".join(reader.lines), "the last reading")
    assert await reader.stop() == 0

    before, after = ([json.loads(line) for line in lines] for lines in (before, reader.lines))
    repeated = [message for message in after if message in before]
    assert {message["slice"] for message in repeated} <= {before[-1]["slice"]}
    texts = [message["text"] for message in before + after[len(repeated) :]]
    assert texts == bench.proved("city.jsonl")[0] == ["saved", *readings]


async def test_reader_reports_what_a_publisher_without_history_has_sent_during_its_outage(bench):
    async with Cable(bench.port).laid() as cable:
        publisher = await bench.publisher()
        reader = await bench.reader(url=cable.url)
        witness = await bench.reader()
        publisher.say(1)
        await reader.prints(1)
        cable.pull()
        publisher.say(2, 3, 4)
        await witness.prints(4)
        cable.is_in = True
        await reader.tells("3 messages between")
    assert reader.lines == ["1"]


@pytest.mark.parametrize("has_history", [True, False])
async def test_burst_before_a_slow_first_connection_is_fetched_or_reported(bench, has_history):
    readings = [str(number) for number in range(WAITING_MESSAGES_MAX)]
    reader = await bench.reader()
    async with Cable(bench.port).laid() as cable:
        cable.is_in = False
        clock = SystemClock()
        link = BrokerLink(BrokerSettings(url=cable.url), clock=clock, chance=Random(1), log=None)
        keep = bench.folder / "air.jsonl" if has_history else None
        publisher = Publisher(
            "air", network="street", key_pair=bench.key_pair, link=link, clock=clock, keep=keep
        )
        async with link, publisher:
            for each in readings:
                publisher.publish(each.encode())
                publisher.end_slice()
            cable.is_in = True
            await reader.prints(readings[-1])

    missed = sum(map(int, re.findall(r"(\d+) messages between", reader.err)))
    assert len(reader.lines) + missed == len(readings)
    assert (reader.lines == readings) is has_history


@pytest.mark.parametrize("is_new", slow_after(1, [True, False]), ids=["publisher", "reader"])
async def test_one_new_side_works_with_the_other_side_and_the_files_of_the_last_release(
    bench, tmp_path_factory, is_new
):
    old = released_sources(LAST_RELEASE, tmp_path_factory.mktemp("released"))
    list_readers(bench, city=bench.key("city"))
    reading = ("--keep", "city.jsonl", "--key-file", "city.key")
    publishing = ("--readers", "readers.toml", *(("--keep", "air.jsonl") if is_new else ()))
    reader = await bench.reader(*reading, sources=old if is_new else None)
    for number in (1, 2):
        publisher = await bench.publisher(*publishing, sources=None if is_new else old)
        publisher.say(number)
        publisher.process.stdin.close()
        assert await publisher.ended() == 0
    await until(lambda: bench.slices("city.jsonl") == 2, "the second slice")
    await reader.stop()
    assert (reader.lines, reader.err) == (["1", "2"], "")

    if is_new:  # A new reader continues the file of the old one.
        publisher = await bench.publisher(*publishing)
        publisher.say(3)
        await until(lambda: bench.slices("air.jsonl") == 3, "the third slice")
        reader = await bench.reader(*reading, "--count", "1")
        assert (await reader.ended(), reader.lines, reader.err) == (0, ["3"], "")
    texts, summary = bench.proved("city.jsonl")
    assert (texts, summary["missing_slices"]) == (["1", "2", "3"][: 2 + is_new], 0)
    check = bench.start("verify", "city.jsonl", "--channel", bench.channel, sources=old)
    assert await check.ended() == 0, check.err
    assert check.lines[0].startswith(f"valid: {len(texts)} genuine messages")


def peak_mb(running):
    status = Path(f"/proc/{running.process.pid}/status").read_text()
    return int(re.search(r"VmHWM:\s+(\d+)", status)[1]) * 1_024 / 1e6


def processor_s(running):
    fields = Path(f"/proc/{running.process.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


@pytest.mark.skipif(not Path("/proc/self/status").exists(), reason="it reads /proc")
@pytest.mark.parametrize(
    "count", [2_000, pytest.param(200_000, marks=[pytest.mark.slow, pytest.mark.timeout(1_800)])]
)
async def test_catching_up_needs_under_200_mb_and_time_in_proportion(bench, count):
    async def catch_up(slices):
        async with MemoryLink(MemoryBroker()) as link:
            own = {"key_pair": bench.key_pair, "link": link, "clock": SystemClock()}
            keep = bench.folder / f"air{slices}.jsonl"
            async with Publisher("air", network="street", messages_max=1, keep=keep, **own) as air:
                for number in range(slices):
                    air.publish(b"%060d" % number)
                    await asyncio.sleep(0)

        this_version = Path(__file__).parents[3]  # A forked process would count the tests' modules.
        publisher = await bench.publisher("--keep", keep.name, sources=this_version)
        reader = await bench.reader("--keep", f"city{slices}.jsonl", sources=this_version)
        began_s, sides = time.monotonic(), (publisher, reader)
        before_s = [processor_s(side) for side in sides]
        printed = bench.folder / f"process{len(bench.running) - 1}.out"
        for part in range(1, 11):
            await until(lambda part=part: printed.stat().st_size >= 61 * slices * part / 10)
        used_s = [processor_s(side) - before for side, before in zip(sides, before_s, strict=True)]
        peaks_mb = [round(peak_mb(side)) for side in sides]
        print(f"{slices} slices: {time.monotonic() - began_s:.1f} s; {used_s=}, {peaks_mb=}")  # noqa: T201
        assert (await reader.stop(), await publisher.stop(), reader.err) == (0, 0, "")
        assert reader.lines == [f"{number:060}" for number in range(slices)]
        assert max(peaks_mb) < 200
        return sum(used_s)

    small_s = await catch_up(count // 10)
    assert await catch_up(count) < 20 * small_s + 1
