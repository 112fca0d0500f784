"""`data verify` shows readings, writes excerpts, counts real gaps, and reads damaged files."""

import asyncio
import base64
import json
import random

import pytest

from tangleway.extras.channels import (
    Channel,
    EvidenceFile,
    ForgedFrameError,
    KeyReader,
    Publisher,
    SliceKey,
)
from tangleway.extras.channels.annex import Annex
from tangleway.extras.channels.evidence import SliceEvidence, decode_line
from tangleway.extras.channels.frames import SignedSlice, seal_message
from tangleway.extras.channels.history_pages import HistoryPage, HistoryRequest
from tangleway.extras.channels.verification import verify_evidence
from tangleway.runtime import MemoryLink
from tests.support.processes.running_command import run_here
from tests.unit.tangleway.extras.channels.channel_bench import CHANNEL, CITY, TOWN, Air

pytestmark = pytest.mark.heavy

FIRST = 1_800_000_002_000_000
"""The number of the first slice."""


@pytest.fixture(scope="module")
def good(tmp_path_factory):
    """Return a file with the slices 1, 2, 3 and 4 5 6; reading 5 came from a topic."""

    async def record():
        air = Air(tmp_path_factory.mktemp("air"))
        async with air.publisher() as channel:
            await air.say(1, 2, 3)
            channel.publish(b"4")
            channel.publish(b"5", "tele/hall")
            channel.publish(b"6")
        return (air.folder / "air.jsonl").read_bytes()

    return asyncio.run(record())


@pytest.fixture
def verify(tmp_path):
    def run(content, *options):
        (tmp_path / "air.jsonl").write_bytes(content)
        file = tmp_path / "air.jsonl"
        return run_here("data", "verify", file, "--channel", CHANNEL.encode(), *options)

    return run


def shown(done):
    assert done.returncode == 0, done.stdout + done.stderr
    return "".join(json.loads(line).get("text", "") for line in done.stdout.splitlines())


def test_show_prints_each_reading_with_its_time_number_and_topic(good, verify):
    assert verify(good, "--show").stdout.splitlines()[3:] == [
        f"2027-01-15 08:00:06  {FIRST + 3}.0  4",
        f"2027-01-15 08:00:06  {FIRST + 3}.1  tele/hall  5",
        f"2027-01-15 08:00:06  {FIRST + 3}.2  6",
        (
            "valid: 6 genuine messages, published from 2027-01-15 08:00:03 to 2027-01-15 08:00:06"
            " UTC; 0 were not received"
        ),
    ]


def test_excerpt_proves_only_the_chosen_readings_and_invents_no_loss(good, verify, tmp_path):
    out = tmp_path / "proof.jsonl"
    done = verify(good, "--only", f"{FIRST + 3}.1", "--only", f"{FIRST}.0", "--out", out)
    assert done.stdout.endswith("; this is an excerpt\n")
    assert shown(verify(out.read_bytes(), "--show", "--json")) == "15"
    facts = json.loads(verify(out.read_bytes(), "--json").stdout)
    assert (facts["missing"], facts["missing_slices"], facts["excerpt"]) == (0, 0, True)


@pytest.mark.parametrize(
    ("only", "out", "words"),
    [
        ("7.0", "proof.jsonl", "has no genuine message 7.0"),
        ("seven", "proof.jsonl", "names no message"),
        (f"{FIRST}.0", "air.jsonl", "exists: name a new file"),
        (f"{FIRST}.0", "missing/proof.jsonl", "cannot write"),
    ],
)
def test_wrong_choice_of_readings_writes_nothing(good, verify, tmp_path, *, only, out, words):
    done = verify(good, "--only", only, "--out", tmp_path / out)
    assert (done.returncode, words in done.stderr) == (2, True)
    assert [path.read_bytes() for path in tmp_path.iterdir()] == [good]


def test_changed_topic_is_a_fault(good, verify):
    line = json.loads(good.splitlines()[3])
    annex = bytearray(base64.b64decode(line["annex"]))
    annex[52] ^= 1
    done = verify(json.dumps(line | {"annex": base64.b64encode(annex).decode()}).encode(), "--show")
    assert (done.returncode, "tele/" in done.stdout) == (6, False)


SAVED_AS = {
    "crlf": lambda good: good.replace(b"\n", b"\r\n"),
    "bom": lambda good: b"\xef\xbb\xbf" + good,
    "utf16": lambda good: good.decode().replace("\n", "\r\n").encode("utf-16"),
    "ansi": lambda good: good.decode().encode("cp1252"),
    "powershell": lambda good: good.decode("cp1252").encode("utf-16"),
    "blank lines": lambda good: good.replace(b"\n", b"\n\n"),
    "no last line feed": lambda good: good[:-1],
    "two copies": lambda good: (b"\xef\xbb\xbf" + good) * 2,
}


@pytest.mark.parametrize("how", SAVED_AS)
def test_file_from_an_editor_is_read_and_continued_like_the_original(good, verify, tmp_path, how):
    *earlier, last = good.splitlines(keepends=True)
    done = verify(SAVED_AS[how](b"".join(earlier)), "--show", "--json")
    assert (shown(done), done.stderr) == ("123", "")
    EvidenceFile(tmp_path / "air.jsonl").add(decode_line(last)[0][0])
    assert shown(verify((tmp_path / "air.jsonl").read_bytes(), "--show", "--json")) == "123456"


@pytest.mark.parametrize(
    ("spoil", "notice"),
    [
        (lambda line: line[:-40] + b"\n", "line 2 is torn"),
        (lambda line: line[:-40], "line 2 is torn"),  # The next line was appended to it.
        (lambda line: bytes(len(line)), "line 2 is torn"),
        (lambda _line: b'{"log": "\xff"}\n', "line 2 is torn or is not evidence"),
        (lambda line: line.replace(b"data/air", b"data/noise"), "other channels were skipped (1)"),
    ],
)
def test_torn_or_foreign_line_costs_only_itself(good, verify, spoil, notice):
    lines = good.splitlines(keepends=True)
    done = verify(b"".join([lines[0], spoil(lines[1]), *lines[2:]]), "--show", "--json")
    assert (shown(done), notice in done.stderr) == ("13456", True)
    assert json.loads(done.stdout.splitlines()[-1])["missing_slices"] == 1


def test_file_without_any_slice_of_the_channel_is_not_valid(good, verify):
    assert verify(good.replace(b"data/air", b"data/noise")).returncode == 6
    assert verify(b"21.5\n21.6\n").returncode == 2


async def test_reader_replaces_a_line_that_a_power_cut_has_torn(tmp_path):
    air, kept = Air(tmp_path), tmp_path / "kept.jsonl"
    async with air.publisher():
        async with air.reader(keep="kept.jsonl"):
            await air.say(1, 2)
        whole = kept.read_bytes()
        kept.write_bytes(whole[:-40])
        async with air.reader(keep="kept.jsonl"):
            await air.clock.advance(3)
    assert kept.read_bytes() == whole


async def test_restarted_python_script_stays_one_honest_publisher_without_gaps(tmp_path):
    air = Air(tmp_path)
    async with air.reader(keep="kept.jsonl") as ear, MemoryLink(air.broker) as link:
        for run in "ab":
            async with Publisher(
                "air", network="berlin", key_pair=TOWN, link=link, clock=air.clock
            ) as air.channel:
                await air.say(f"{run}1", f"{run}2")
    found, messages = air.verified("kept.jsonl")
    assert (ear.read, ear.told, found.gaps) == (["a1", "a2", "b1", "b2"], [], [])
    assert messages == ear.read


@pytest.mark.parametrize(
    ("slices", "missing"),
    [
        ([(FIRST, 1), (FIRST + 4, 5)], 3),
        ([(0, 1), (4, 5)], 3),
        ([(FIRST, 1), (FIRST + 1_400_000, 2.4)], 0),
        ([(FIRST, 0), (FIRST + 60_000_000, 60)], 0),
        ([(FIRST, 3_600), (FIRST + 600_000_000, 601)], 0),
    ],
    ids=["gap", "numbers from 0", "restart", "sensor", "restart with the clock set back"],
)
def test_slices_of_released_publishers_count_as_missing_only_if_they_existed(slices, missing):
    def evidence(number, at_s):
        key = SliceKey.draw(CHANNEL, number, TOWN)
        message = seal_message(CHANNEL, key, b"7", place=0)
        signed = SignedSlice(number, FIRST + int(at_s * 1e6), key.digest, (message.digest,))
        note = signed.sign(CHANNEL, TOWN).decode()
        return SliceEvidence(note=note, key=key.key + key.signature, messages=(message.data,))

    found = verify_evidence(CHANNEL, [evidence(*each) for each in slices])
    assert (found.missing_slices, found.faults) == (missing, [])


def test_annexes_and_pages_round_trip_and_any_changed_byte_is_refused():
    chance, other = random.Random(1), Channel("berlin", "noise", TOWN.public_key)
    for _ in range(50):
        numbers = [chance.getrandbits(64) for _ in range(6)]
        annex = Annex(*numbers, chance.random() < 0.5, chance.randbytes(chance.randrange(40)))
        page = HistoryPage(
            request=HistoryRequest(chance.randbytes(16), CITY.public_key, numbers[0]),
            lines=annex.sealed_topics,
            next_start=numbers[1],
            latest=numbers[2],
            has_more=annex.has_history,
            is_withheld=not annex.has_history,
        )
        for value, more in ((annex, ()), (page, (KeyReader(CITY),))):
            data = value.sign(CHANNEL, TOWN)
            assert value.parse(CHANNEL, data, *more) == value
            at = chance.randrange(len(data))
            changed = data[:at] + bytes([data[at] ^ 1]) + data[at + 1 :]
            for channel, wrong in ((CHANNEL, changed), (CHANNEL, data[:at]), (other, data)):
                with pytest.raises(ForgedFrameError):
                    value.parse(channel, wrong, *more)
