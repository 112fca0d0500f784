"""What a vehicle sensor says late, wrongly dated or not at all, and what is told of it."""

import random
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from typing import Any

import msgspec
import pytest
import structlog
from structlog.testing import capture_logs

from parking_agent.drivers import SensorSetup, load_sensor
from tangleway.devices import DeviceMessage
from tangleway.runtime import DriverSilentError
from tests.support.bench_clock import BenchClock

DAY_S = 86_400.0
START_S = 1_780_000_000.0
"""The clock of the bench begins in 2026, as one does that was set."""


class Bench:
    """A sensor that hears what a test lets it say, and the lines that it logs."""

    def __init__(self, kind: str, said: list[Any], **options: object) -> None:
        self.clock = BenchClock(START_S)
        self.said = said
        self.sensor: Any = load_sensor(kind)(
            SensorSetup(
                gate="in",
                options=options,
                clock=self.clock,
                random=random.Random(1),
                log=structlog.get_logger(),
            )
        )
        self.sensor._last_message_us = self.clock.now_us()  # as `open` does
        self._uplinks = 0

    def uplink(self, occupied: object, *, ahead_s: float = 0.0, **more: object) -> None:
        """Let ChirpStack tell an uplink that was heard so much before or after now."""
        self._uplinks += 1
        at = datetime.fromtimestamp(self.clock.now_us() / 1e6, tz=UTC) + timedelta(seconds=ahead_s)
        document = {
            "deduplicationId": str(self._uplinks),
            "time": at.isoformat(),
            "object": {} if occupied is None else {"occupied": occupied},
        }
        self.receive(document | more)

    def receive(self, document: object, *, is_retained: bool = False) -> None:
        """Let the broker hand something over."""
        self.sensor._handle_message(
            DeviceMessage("there", msgspec.json.encode(document), is_retained)
        )

    @property
    def warnings(self) -> list[dict[str, Any]]:
        """What was told somebody who has to see to it."""
        return [line for line in self.said if line["log_level"] == "warning"]


@pytest.fixture
def said() -> Iterator[list[Any]]:
    """Return the log."""
    with capture_logs() as lines:
        yield lines


def chirpstack(said: list[Any]) -> Bench:
    """Return a parking sensor behind ChirpStack."""
    return Bench("chirpstack", said, application="a", device="24e124535b316056")


@pytest.mark.parametrize("ahead_s", [1_800, -1.45e9], ids=["half an hour ahead", "of 1980"])
async def test_message_from_a_sensor_with_a_wrong_clock_is_used_and_logged_once(
    ahead_s: float, said: list[Any]
) -> None:
    """It counts at its time of arrival. The log names sensor, value and reason."""
    bench = chirpstack(said)
    for occupied in (True, False, True):
        bench.uplink(occupied, ahead_s=ahead_s)
        assert await bench.sensor.vehicle_present() is occupied
        bench.clock.advance(60)
    (line,) = bench.warnings
    assert line["sensor"] == "application/a/device/24e124535b316056/event/up"
    assert "occupied" in line["value"]
    assert line["reason"] == f"it is wrong by {ahead_s:.0f} s"


async def test_sensor_with_daily_uplinks_is_reported_silent_only_after_72_hours(
    said: list[Any],
) -> None:
    """So neither a start nor one lost uplink raises an alert."""
    bench = chirpstack(said)
    for _ in range(3):
        bench.clock.advance(DAY_S)
        assert bench.sensor.trouble == ""
        bench.uplink(None, object={"battery": 95})
    bench.uplink(True)
    bench.clock.advance(2 * DAY_S)
    assert bench.sensor.trouble == ""
    assert await bench.sensor.vehicle_present()
    bench.clock.advance(DAY_S)
    assert (
        ") has sent nothing for 72 h: check its power and connection. Cars that pay can still"
        " pass" in bench.sensor.trouble
    )
    with pytest.raises(DriverSilentError):
        await bench.sensor.vehicle_present()
    bench.uplink(None, object={"battery": 94})
    assert bench.sensor.trouble == ""
    assert await bench.sensor.vehicle_present()  # it lives, and has told of no change
    assert not bench.warnings


async def test_older_message_does_not_overwrite_a_newer_one(said: list[Any]) -> None:
    """Radio delivers them in any order."""
    bench = chirpstack(said)
    bench.uplink(True)
    bench.uplink(False, ahead_s=-100)
    assert await bench.sensor.vehicle_present()
    assert [line["reason"] for line in bench.warnings] == ["it is older than the last one"]


@pytest.mark.parametrize(
    ("document", "reason"),
    [
        ({"applicationID": "1", "devEUI": "JOEkU1sxYFY=", "fCnt": 3}, "it comes from ChirpStack 3"),
        ({"what": 1}, "it is not an uplink of ChirpStack 4"),
        ({"deduplicationId": "x", "object": {"occupied": "maybe"}}, "its value is unknown"),
        ({"deduplicationId": "x", "object": None}, "it has no `object`"),
    ],
    ids=["version 3", "something else", "unknown value", "no codec"],
)
def test_each_reason_for_ignoring_a_message_is_logged_once(
    document: dict[str, Any], reason: str, said: list[Any]
) -> None:
    bench = chirpstack(said)
    for number in range(3):
        bench.receive(
            document | ({"deduplicationId": number} if "deduplicationId" in document else {})
        )
        bench.receive(document)
    reasons = {line["reason"] for line in bench.warnings}
    assert any(each.startswith(reason) for each in reasons)
    assert len(bench.warnings) == len(reasons)


def test_retained_message_is_ignored_with_one_warning_unless_enabled(said: list[Any]) -> None:
    """It may be from last year."""
    bench = Bench("mqtt", said, topic="loop")
    bench.receive(True, is_retained=True)
    bench.receive(True, is_retained=True)
    assert bench.sensor._was_present is None
    assert [line["reason"] for line in bench.warnings] == [
        "the broker had retained it, so its age is unknown"
    ]
    taking = Bench("mqtt", said, topic="loop", takes_retained=True)
    taking.receive(True, is_retained=True)
    assert taking.sensor._was_present


@pytest.mark.parametrize("time", [1e308, -1e308, 10**300, "", "soon", None, [], {}, True])
def test_invalid_timestamp_counts_as_now(time: object, said: list[Any]) -> None:
    bench = Bench("mqtt", said, topic="loop", path="v", time_path="t", valid_for_s=300)
    bench.receive({"v": 1, "t": time})
    assert bench.sensor._was_present is True


def test_expired_message_is_ignored_with_a_warning(said: list[Any]) -> None:
    """The sensor's clock is behind, or the message took longer than it is valid."""
    bench = Bench("mqtt", said, topic="loop", path="v", time_path="t", valid_for_s=300)
    bench.receive({"v": 1, "t": START_S - 3_600})
    assert bench.sensor._was_present is None
    assert bench.warnings[0]["reason"].endswith("check `valid_for_s`")


def test_sensor_that_misses_three_cars_in_a_row_raises_one_alert(said: list[Any]) -> None:
    bench = chirpstack(said)
    bench.uplink(False)
    for _ in range(2):
        bench.sensor.let_through(5)
        assert bench.sensor.trouble == ""
    for _ in range(5):
        bench.sensor.let_through(5)
        assert "opened for 3 cars in a row" in bench.sensor.trouble
        assert ") has detected 0 of them" in bench.sensor.trouble
    assert len(bench.warnings) == 1
    bench.uplink(True)
    assert bench.sensor.trouble == ""


def test_gate_held_open_raises_no_missed_car_alert(said: list[Any]) -> None:
    """In a fire it gets the longest pulse again and again."""
    bench = chirpstack(said)
    bench.uplink(False)
    for _ in range(20):
        bench.sensor.let_through(60)
    assert bench.sensor.trouble == ""


def test_ten_vehicles_passing_without_an_opening_raise_one_alert(said: list[Any]) -> None:
    bench = chirpstack(said)
    for _ in range(12):
        bench.uplink(True)
        bench.clock.advance(10)
        bench.uplink(False)
        bench.clock.advance(10)
    assert (
        ") has detected 10 vehicles in a row, and the gate has opened for 0 of them: check"
        " whether the barrier stays open, or cars cannot pay" in bench.sensor.trouble
    )
    assert len(bench.warnings) == 1
    bench.sensor.let_through(5)
    bench.uplink(True)
    assert bench.sensor.trouble == ""


def test_sensor_that_detects_cars_late_or_without_gaps_raises_no_alert(said: list[Any]) -> None:
    """The sensor may be delayed by radio, or see no gap in a queue."""
    bench = chirpstack(said)
    for _ in range(20):
        bench.sensor.let_through(5)
        bench.clock.advance(8)
        bench.uplink(True)
        bench.clock.advance(8)
        bench.uplink(False)
    bench.uplink(True)
    for _ in range(20):
        bench.sensor.let_through(5)
    assert bench.sensor.trouble == ""
    assert not bench.warnings


@pytest.mark.parametrize(
    ("value", "options", "is_present"),
    [
        (1.0, {"present": [1], "absent": [0]}, True),
        (0.0, {"present": [1], "absent": [0]}, False),
        ("1.0", {}, True),
        ("0.00", {}, False),
        (3, {}, True),
        (2.0, {"present": [1], "absent": [0]}, True),
        ([{"label": "car"}], {}, True),
        ([], {}, False),
        (1.0, {"present": [0], "absent": [1]}, False),
    ],
)
async def test_numeric_sensor_values_are_compared_by_value_not_by_format(
    value, options, is_present, said
) -> None:
    """ChirpStack 4 writes each number with a decimal, and cameras count cars."""
    bench = Bench("chirpstack", said, application="a", device="24e124535b316056", **options)
    bench.uplink(value)
    assert await bench.sensor.vehicle_present() is is_present


@pytest.mark.parametrize("value", ["error", -1, None, {"a": 1}, "nan"])
@pytest.mark.parametrize("kind", ["mqtt", "chirpstack"])
async def test_unreadable_value_makes_presence_unknown_and_is_reported(kind, value, said) -> None:
    """A message about the battery neither causes nor ends this."""
    bench = chirpstack(said) if kind != "mqtt" else Bench(kind, said, topic="t", path="occupied")

    def send(**fields):
        bench.receive(fields) if kind == "mqtt" else bench.uplink(None, object=fields)

    send(occupied=0.0)
    send(battery=3.6)
    assert await bench.sensor.vehicle_present() is False
    assert bench.sensor.last_value == "0.0, taken for no vehicle"

    send(occupied=value)
    send(battery=3.6)
    with pytest.raises(DriverSilentError, match="unknown value"):
        await bench.sensor.vehicle_present()
    assert f"has sent {msgspec.json.encode(value).decode()}, but" in bench.sensor.trouble

    send(occupied=True)
    assert (await bench.sensor.vehicle_present(), bench.sensor.trouble) == (True, "")
