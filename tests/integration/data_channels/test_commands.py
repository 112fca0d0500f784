"""The verbs of `data` with existing topics, bad input, signals, closed pipes and logins."""

import asyncio
import json
import re
import signal
import subprocess

import pytest

from ledger_core import Policy, log_key
from tangleway.node import write_policy
from tangleway.runtime import SystemClock
from tangleway.settings import write_key
from tests.support.patience import until
from tests.support.processes.node_process import ANN, NODE_PAIR, running_node
from tests.support.processes.running_command import run_here
from tests.support.processes.servers import free_port
from tests.support.shares import slow_after


@pytest.mark.parametrize("topics", slow_after(1, ["#", "tele/+/SENSOR", "tele/#"]))
async def test_filter_signs_each_new_message_with_its_topic_but_no_retained_one(bench, topics):
    await bench.send("tele/heater/SENSOR", "old", retain=True)
    reader = await bench.reader("--json")
    publisher = await bench.publisher("--topic", topics, "--keep", "air.jsonl")
    await bench.broker.tells(f" {topics}\n")
    await bench.send("tele/fridge/SENSOR", "80")
    await bench.send("tele/heater/SENSOR", "new", retain=True)
    await until(lambda: len(reader.lines) >= 2, "both messages")
    assert await publisher.stop() == 0
    assert [(each["topic"], each["text"]) for each in map(json.loads, reader.lines)] == [
        ("tele/fridge/SENSOR", "80"),
        ("tele/heater/SENSOR", "new"),
    ]
    assert bench.proved("air.jsonl")[0] == ["80", "new"]


@pytest.mark.parametrize("topics", ["a/#/b", "a#", "a+/b", "", "$share/group/a"])
def test_invalid_filter_is_refused(topics):
    words = ("data", "publish", "air", "--network", "street", "--key-file", "none.key")
    done = run_here(*words, "--topic", topics)
    assert (done.returncode, "cannot read the topic" in done.stderr) == (2, True)


@pytest.mark.parametrize(
    ("how", "code"), slow_after(1, [(signal.SIGTERM, 0), (signal.SIGINT, 130)])
)
async def test_oversized_lines_cost_only_themselves_and_a_signal_signs_what_is_left(
    bench, how, code
):
    reader = await bench.reader("--count", "3", "--keep", "kept.jsonl")
    publisher = await bench.publisher()
    publisher.say("x" * 40_000, 1, "x" * 40_000, "x" * 3_000_000, 2)
    await publisher.tells("message skipped", 3)
    publisher.say(3)
    assert (await publisher.stop(how), await reader.ended()) == (code, 0)
    assert reader.lines == bench.proved("kept.jsonl")[0] == list("123")


async def test_closed_pipe_ends_the_reader_without_a_further_message(bench):
    publisher = await bench.publisher()
    reader = await bench.reader(stdout=subprocess.PIPE)
    publisher.say(1)
    assert reader.process.stdout.readline() == b"1\n"
    reader.process.stdout.close()
    assert (await reader.ended(), reader.err) == (0, "")


async def test_whole_slice_reaches_the_topic_for_other_programs(bench):
    publisher = await bench.publisher()
    reader = await bench.reader("--to-topic", "home/air", "--count", "1000")
    words = ("--network", "street", "--key-file", "air.key", "--mqtt", bench.url)
    bench.start("publish", "copy", *words, "--topic", "home/air", "--keep", "copy.jsonl")
    await bench.broker.tells(" home/air")
    publisher.say(*range(1_000))
    assert await reader.ended() == 0
    copy = bench.folder / "copy.jsonl"
    await until(
        lambda: (
            sum(len(json.loads(line)["messages"]) for line in copy.read_text().split("\n")[:-1])
            == 1_000
        )
    )


async def test_mistake_in_the_readers_file_is_reported_without_a_message_being_published(bench):
    entry = f'[[reader]]\nname = "city"\nkey = "{bench.key("city").public_key.hex()}"\n'
    (bench.folder / "readers.toml").write_text(entry)
    publisher = await bench.publisher("--readers", "readers.toml", "--keep", "air.jsonl")
    reader = await bench.reader("--key-file", "city.key", "--keep", "kept.jsonl")
    with (bench.folder / "readers.toml").open("a") as file:
        file.write("until = 01.01.2099\n")
    await publisher.tells("all readers are suspended")
    publisher.say("meanwhile")
    await until(lambda: bench.slices("air.jsonl") == 1, "the slice")
    assert reader.lines == []
    (bench.folder / "new.toml").write_text(entry + "until = 2099-01-01\n")
    (bench.folder / "new.toml").replace(bench.folder / "readers.toml")
    await reader.prints("meanwhile")


async def test_proof_has_only_its_own_key_or_names_the_messages_that_share_it(bench):
    publisher = await bench.publisher("--keep", "air.jsonl")
    publisher.say(*range(500))
    publisher.process.stdin.close()  # A signal could come before it has read all lines.
    assert await publisher.ended() == 0
    numbers = [line.split()[2] for line in bench.verify("air.jsonl", "--show").stdout.splitlines()]

    alone = bench.verify("air.jsonl", "--only", numbers[119], "--out", bench.folder / "one.jsonl")
    assert len(json.loads((bench.folder / "one.jsonl").read_text())["messages"]) == 1
    assert "also belongs" not in alone.stderr
    later = next(number for number in numbers if number.endswith(".1"))
    shared = bench.verify("air.jsonl", "--only", later, "--out", bench.folder / "two.jsonl")
    assert "its key also belongs to" in shared.stderr


async def test_second_command_cannot_write_the_same_file(bench):
    await bench.publisher("--keep", "air.jsonl")
    reader = bench.start("subscribe", bench.channel, "--mqtt", bench.url, "--keep", "air.jsonl")
    assert (await reader.ended(), "already writes air.jsonl" in reader.err) == (2, True)


async def test_each_verb_names_a_refused_login_without_its_password_and_exits_with_4(bench):
    await bench.broker.stop()
    await bench.start_broker(is_open=False)
    url = bench.url.replace("//", "//anna:secret@")
    ledger = f'ledger = {{ endpoint = "tcp://127.0.0.1:{bench.port}", node_key = "{"ab" * 32}" }}'
    common = f'name = "air"\nnetwork = "street"\nkey_file = "air.key"\nbroker.url = "{url}"\n'
    (bench.folder / "sell.toml").write_text(f'{common}{ledger}\nprice = "1"')
    (bench.folder / "buy.toml").write_text(f'{common}{ledger}\nchannel = "{bench.channel}"')
    for running in [
        bench.start(
            "publish", "air", "--network", "street", "--key-file", "air.key", "--mqtt", url
        ),
        bench.start("subscribe", bench.channel, "--mqtt", url),
        bench.start("channels", "--network", "street", "--mqtt", url, "--timeout", "200"),
        bench.start("sell", "--config", "sell.toml"),
        bench.start("buy", "--config", "buy.toml"),
    ]:
        assert await running.ended() == 4, running.err
        assert "refuses the login of user 'anna'" in running.err
        assert "secret" not in running.err


async def test_excerpt_has_the_receipt_that_a_killed_publisher_fetches_after_its_restart(bench):
    (bench.folder / "air.key").unlink()
    write_key(bench.folder / "air.key", ANN)
    policy = bench.folder / "policy.toml"
    write_policy(policy, Policy(log_key("street", NODE_PAIR.public_key)))
    async with running_node(bench.folder) as node:
        ledger = ("--ledger", node.ready["endpoint"], "--node-key", NODE_PAIR.public_key.hex())
        publisher = await bench.publisher("--keep", "air.jsonl", *ledger)
        bench.channel = publisher.err.split()[-1]
        publisher.say("secret", "41")
        await until(lambda: bench.slices("air.jsonl") == 2, "both slices")
        await publisher.stop(signal.SIGKILL)
        early = bench.verify("air.jsonl", "--policy", policy)
        assert (early.returncode, "valid" in early.stdout) == (6, False)
        assert "unconfirmed: no receipt" in early.stdout
        assert not json.loads(bench.verify("air.jsonl", "--policy", policy, "--json").stdout)["ok"]
        assert bench.verify("air.jsonl").returncode == 0
        assert await (await bench.publisher("--keep", "air.jsonl", *ledger)).stop() == 0

    await bench.publisher("--keep", "air.jsonl")
    reader = await bench.reader("--keep", "kept.jsonl")
    await reader.prints(41)
    await until(lambda: b'"receipt"' in (bench.folder / "kept.jsonl").read_bytes(), "the receipt")
    number = bench.verify("kept.jsonl", "--show").stdout.splitlines()[1].split()[2]
    bench.verify("kept.jsonl", "--only", number, "--out", bench.folder / "proof.jsonl")
    done = bench.verify("proof.jsonl", "--policy", policy, "--show")
    reading, summary = done.stdout.splitlines()
    assert done.returncode == 0
    assert reading.endswith(f"{number}  41")
    assert summary.endswith("this is an excerpt; 1 of 1 slices on the ledger")


@pytest.mark.parametrize(
    ("pause_s", "keep"), slow_after(2, [(0, False), (0, True), (25, True), (25, False)])
)
async def test_burst_of_odd_lines_reaches_a_late_pipe_or_its_gap_is_reported(bench, pause_s, keep):
    """A reader that its pipe blocks for that long is disconnected by the broker."""
    lines = [b"", b"\xff\0binary", b"x" * 32_768, *(b"%d" % number for number in range(20_000))]
    sent = b"\n".join(lines) + b"\n"
    reader = await bench.reader("--count", str(len(lines)), stdout=subprocess.PIPE)
    publisher = await bench.publisher(*(("--keep", "air.jsonl") if keep else ()))
    publisher.process.stdin.write(sent)
    publisher.process.stdin.flush()
    await SystemClock().sleep(pause_s)
    reading = asyncio.create_task(asyncio.to_thread(reader.process.stdout.read))
    await until(lambda: reading.done() or "did not arrive" in reader.err, "the end or a gap")
    if reading.done() or keep or not pause_s:
        assert ("did not arrive" in reader.err, await reader.ended()) == (False, 0)
        assert await reading == sent
    else:
        await reader.stop()
        lost = sum(map(int, re.findall(r"(\d+) messages? .* did not arrive", reader.err)))
        assert (await reading).count(b"\n") + lost == len(lines), reader.err


async def test_empty_input_is_no_error(bench):
    assert await (await bench.publisher(stdin=subprocess.DEVNULL)).ended() == 0


async def test_reader_without_a_broker_continues_after_its_publisher_was_killed(bench):
    address = ("--zmq", f"tcp://127.0.0.1:{free_port()}")
    reader = bench.start("subscribe", bench.channel, *address, "--mqtt", bench.url)
    for word in ("before", "after"):
        publisher = await bench.publisher(*address)
        await until(lambda p=publisher, word=word: p.say(word) or word in reader.lines, word)
        await publisher.stop(signal.SIGKILL)
