"""Recordings: what was heard comes back as it was, from whole, cut off and damaged files."""

import gzip
import json
from pathlib import Path

import msgspec
import pytest

from tangleway.dashboard.errors import RecordingError
from tangleway.dashboard.model import Model, advance, new_model, take
from tangleway.dashboard.observed import Observation, read_line
from tangleway.dashboard.recording import MARK, PIECE_S, Recorder, Recording
from tangleway.dashboard.replaying import SPEEDS, ReplayViewer
from tangleway.runtime.clock import ManualClock
from tests.support.dashboard.received import (
    BEGIN_US,
    alarm,
    at,
    began,
    metrics,
    news,
    records,
)

LENGTH_S = 35
"""Three pieces and a half."""


def received() -> list[Observation]:
    """Return what a viewer hears in a small city, twice a second."""
    reported: list[Observation] = [began(0), alarm(0.1)]
    for second in range(LENGTH_S):
        reported.append(metrics(second + 0.2, size=second))
        reported.append(records(second + 0.7, second))
        reported.append(news(second + 0.8, "anna", "vehicle", doing=f"driving since {second} s"))
    return reported


def model_at(second: float) -> Model:
    """Return what a live viewer knows at a moment."""
    model = new_model(BEGIN_US)
    for one in received():
        if one.at_us <= at(second):
            take(model, one)
    advance(model, at(second))
    return model


@pytest.fixture
def file(tmp_path: Path) -> Path:
    """Return the recording of a small city."""
    path = tmp_path / "city.rec"
    recorder, model = Recorder(path), new_model(BEGIN_US)
    for one in received():
        recorder.take(one, model)
        take(model, one)
    recorder.close()
    assert recorder.trouble == ""
    return path


def same(shown: Model, live: Model) -> bool:
    """Say whether a replay has come to the very picture of the live view, orders included."""
    live.replayed = True
    read = [msgspec.json.decode(msgspec.json.encode(one), type=Model) for one in (shown, live)]
    return msgspec.json.encode(read[0]) == msgspec.json.encode(read[1])  # 0 is 0.0 in both


def player(file: Path) -> tuple[ReplayViewer, ManualClock]:
    """Return a recording that is played, and the clock that plays it."""
    clock = ManualClock()
    return ReplayViewer(Recording(file), clock=clock), clock


def test_recording_is_plain_gzipped_json_lines(file: Path) -> None:
    """Between its key frames are the lines that `watch --jsonl` prints."""
    lines = gzip.decompress(file.read_bytes()).splitlines()
    frames = [line for line in lines if json.loads(line)["type"] == "frame"]
    assert len(frames) == len(Recording(file).pieces) == -(-LENGTH_S // PIECE_S)
    assert [one for line in lines if (one := read_line(line))] == received()


async def test_playback_shows_the_same_model_as_the_live_view(file: Path) -> None:
    viewer, clock = player(file)
    for second in (1, 9.9, 10.5, 34):
        await clock.advance(second - (viewer.shown.now_us - at(0)) / 1e6)
        viewer.tick()
        assert same(viewer.shown, model_at(second)), second
    await clock.advance(100)
    viewer.tick()
    assert viewer.playback_state == "REPLAY END 00:34/00:34"


@pytest.mark.parametrize("way", [(20, -13), (33, -33, 7), (7,), (1, 1, 1, 1, 1, 1, 1)])
def test_seeking_forward_and_back_shows_the_live_model_of_that_second(
    file: Path, way: tuple[int, ...]
) -> None:
    viewer, _ = player(file)
    for seconds in way:
        assert viewer.seek(seconds)
    assert same(viewer.shown, model_at(sum(way)))


def test_seeking_is_clamped_to_the_start_and_end_of_the_recording(file: Path) -> None:
    viewer, _ = player(file)
    viewer.seek(1e9)
    assert viewer.shown.now_us == at(34.8)
    viewer.seek(-1e9)
    assert viewer.shown.now_us == at(0)


async def test_playback_speed_and_pause_take_effect_and_show_in_the_status(file: Path) -> None:
    """An acknowledged alert stays acknowledged after the next key frame."""
    viewer, clock = player(file)
    viewer.seek(1)
    assert viewer.acknowledge(None) == 1
    viewer.hurry(1)
    await clock.advance(7)
    viewer.tick()
    assert viewer.playback_state == "REPLAY x2 00:15/00:34"
    assert "A1" not in {alert.id for alert in viewer.shown.alerts.open}
    viewer.toggle_pause()
    await clock.advance(7)
    viewer.tick()
    assert (viewer.is_paused, viewer.playback_state) == (True, "REPLAY PAUSED 00:15/00:34")
    viewer.toggle_pause()
    viewer.hurry(-100)
    assert viewer.playback_state == f"REPLAY x{SPEEDS[0]} 00:15/00:34"


def test_truncated_recording_plays_up_to_the_cut(file: Path) -> None:
    content = file.read_bytes()
    cut = file.with_name("cut")
    places = [Recording(file)._piece_positions[piece] for piece in Recording(file).pieces]
    for end in (places[2] + 5, places[2] + 45, places[3] - 9, places[1] + 1_000):
        cut.write_bytes(content[:end])
        viewer, _ = player(cut)
        viewer.seek(1e9)
        last = (viewer.shown.now_us - at(0)) / 1e6
        assert last >= 9.8
        assert same(viewer.shown, model_at(last))


def test_recording_plays_correctly_after_a_corrupt_section(file: Path) -> None:
    content = bytearray(file.read_bytes())
    recording = Recording(file)
    begin = recording._piece_positions[recording.pieces[1]]
    content[begin + 60 : begin + 300] = bytes(240)
    file.write_bytes(content)
    viewer, _ = player(file)
    viewer.seek(15)
    assert viewer.shown.now_us == at(15)
    viewer.seek(10)
    assert same(viewer.shown, model_at(25))


@pytest.mark.parametrize(
    ("content", "words"),
    [
        (b"", "is empty"),
        (b"PNG", "is not a recording"),
        (MARK * 9, "is not a recording"),
        (b"\x1f\x8b" + bytes(8) + MARK + b"17\0", "damaged, or from another version"),
    ],
)
def test_file_that_is_not_a_recording_is_refused(
    tmp_path: Path, content: bytes, words: str
) -> None:
    path = tmp_path / "x"
    path.write_bytes(content)
    with pytest.raises(RecordingError, match=words):
        Recording(path)


def test_missing_file_or_folder_raises_a_recording_error(tmp_path: Path) -> None:
    with pytest.raises(RecordingError, match="No such file"):
        Recording(tmp_path / "x")
    with pytest.raises(RecordingError, match="name another file"):
        Recorder(tmp_path / "nowhere" / "x")


def test_full_disk_is_reported_by_the_recorder_without_raising() -> None:
    recorder, model = Recorder(Path("/dev/full")), new_model(BEGIN_US)
    for one in received():
        recorder.take(one, model)
    recorder.close()
    assert "No space left" in recorder.trouble


def test_control_characters_in_a_recorded_key_frame_are_removed(file: Path) -> None:
    recorder, model = Recorder(file), new_model(BEGIN_US)
    model.run.title = 'a\x1b]52;c;x\x07b "c\\n" \x9b\u202ed\u200b ü'
    recorder.take(metrics(1), model)
    recorder.close()
    viewer, _ = player(file)
    assert viewer.shown.run.title == 'a ]52;c;x b "c\\n"   d  ü'
