"""What is refused before a car starts."""

from unittest.mock import AsyncMock, Mock

import pytest

from ledger_core import InputError
from vehicle_agent.drivers import CarDataOptions
from vehicle_agent.real import CarSettings, RealCar, files_for_car


@pytest.mark.parametrize(
    ("wrong", "reported"),
    [
        ({"plate": "M-1"}, "plate"),
        ({"sellers": ("mill",)}, "name@key"),
        ({"notify": "me"}, "notify"),
    ],
)
def test_an_invalid_setting_is_named(wrong, reported):
    with pytest.raises(ValueError, match=reported):
        CarSettings(card="anna", **wrong)


def test_car_is_refused_if_the_open_file_limit_leaves_it_fewer_than_40_descriptors(monkeypatch):
    limits = [0]
    monkeypatch.setattr(
        "vehicle_agent.real.file_limit.allow_many_files", lambda: limits.append(144)
    )
    monkeypatch.setattr("vehicle_agent.real.file_limit.allowed_files", lambda: limits[-1])
    for _ in range(2):
        with files_for_car(), files_for_car(), pytest.raises(InputError, match="car number 3"):
            files_for_car().__enter__()


@pytest.mark.parametrize(
    ("data", "has_broker"),
    [
        ({"plugged": "p", "charging": "c"}, True),
        ({"latitude": "y", "longitude": "x"}, True),
        ({"source": "gpsd"}, False),
    ],
)
def test_only_a_data_source_with_mqtt_topics_uses_the_broker(car, monkeypatch, data, has_broker):
    monkeypatch.setattr("vehicle_agent.real.car.MqttCar", mqtt := Mock())
    settings = CarSettings(card="", data=CarDataOptions(reports_every_s=600, **data))
    signals = RealCar(settings, Mock(runtime=car.runtime), report=print).signals
    assert (signals is mqtt.return_value, signals.look_interval_s) == (has_broker, 600)


@pytest.mark.parametrize(("source", "receivers"), [("gpsd", 1), ("teslamate", 0)])
def test_gpsd_is_read_only_when_configured_as_the_cars_data_source(
    car, monkeypatch, source, receivers
):
    monkeypatch.setattr("vehicle_agent.real.car.GpsdReceiver.run", run := AsyncMock())
    car.start(data=CarDataOptions(source=source))
    assert run.await_count == receivers
