"""Environment variables win over the file, and errors say that they came from there."""

from pathlib import Path
from typing import Annotated

import msgspec
import pytest

from tangleway.settings import SettingsError, load
from tangleway.settings.environment import variables


class Broker(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A section."""

    url: str = "mqtt://127.0.0.1:1883"
    port_max: Annotated[int, msgspec.Meta(le=65_535)] = 0


class Agent(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A whole file."""

    name: str
    speed: float = 1.0
    broker: Broker = Broker()


@pytest.fixture
def file(tmp_path: Path) -> Path:
    """Return a settings file with a name and nothing else."""
    path = tmp_path / "agent.toml"
    path.write_text('name = "ada"\n', encoding="utf-8")
    return path


def test_environment_variable_overrides_the_file(file: Path) -> None:
    """Keys outside and inside a section are set, numbers as numbers, texts as they are."""
    environment = {
        "TANGLEWAY_NAME": "42",
        "TANGLEWAY_SPEED": "60",
        "TANGLEWAY_BROKER_URL": "mqtt://broker:1883",
        "TANGLEWAY_BROKER_PORT_MAX": "9",
        "TANGLEWAY_OTHER": "of another program",
        "HOME": "/root",
    }
    assert load(file, Agent, environment=environment) == Agent(
        name="42", speed=60.0, broker=Broker(url="mqtt://broker:1883", port_max=9)
    )


def test_process_environment_is_used_by_default(
    file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("TANGLEWAY_SPEED", "2.5")
    assert load(file, Agent).speed == 2.5


@pytest.mark.parametrize(
    ("variable", "value", "expected"),
    [
        (
            "TANGLEWAY_SPEED",
            "fast",
            "speed (from TANGLEWAY_SPEED): must be a number, not a text",
        ),
        (
            "TANGLEWAY_BROKER_PORT_MAX",
            "70000",
            "broker.port_max (from TANGLEWAY_BROKER_PORT_MAX): must be a whole number <= 65535",
        ),
    ],
)
def test_error_for_an_invalid_value_names_the_environment_variable_that_set_it(
    file: Path, variable: str, value: str, expected: str
) -> None:
    """A wrong value is blamed on the variable, not on the file alone."""
    with pytest.raises(SettingsError) as caught:
        load(file, Agent, environment={variable: value})
    assert str(caught.value) == f"{file}: {expected}"


def test_section_that_is_not_a_table_is_reported_despite_a_variable_inside_it(file: Path) -> None:
    file.write_text('name = "ada"\nbroker = 3\n', encoding="utf-8")
    with pytest.raises(SettingsError, match="broker: must be a table, not a whole number"):
        load(file, Agent, environment={"TANGLEWAY_BROKER_URL": "mqtt://broker"})


def test_every_overridable_key_is_listed_with_its_variable() -> None:
    assert variables(Agent) == {
        "TANGLEWAY_NAME": ("name",),
        "TANGLEWAY_SPEED": ("speed",),
        "TANGLEWAY_BROKER_URL": ("broker", "url"),
        "TANGLEWAY_BROKER_PORT_MAX": ("broker", "port_max"),
    }
