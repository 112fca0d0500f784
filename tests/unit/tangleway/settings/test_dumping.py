"""What is written as TOML loads into the same settings."""

import math
from enum import Enum
from pathlib import Path
from typing import Any

import msgspec
import pytest
from hypothesis import given, strategies as st

from tangleway.settings import SettingsError, dump, load


class Colour(Enum):
    """Two colours."""

    RED = "red"
    BLUE = "blue"


class Place(msgspec.Struct, frozen=True, forbid_unknown_fields=True, tag="place"):
    """A table in a list."""

    name: str
    at_m: tuple[float, float] = (0.0, 0.0)
    colour: Colour = Colour.RED
    inner: dict[str, int] = {}


class Scenario(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A whole file."""

    title: str
    count: int = 0
    on: bool = True
    note: str | None = None
    places: tuple[Place, ...] = ()
    free: dict[str, dict[str, list[str]]] = {}
    rows: list[list[Place]] = []


class Choice(msgspec.Struct, frozen=True):
    """None means something else than the default here."""

    limit: int | None = 3
    speed: float = 1.0


texts = st.text(st.characters(exclude_categories=["Cs"]), max_size=12)
places = st.builds(
    Place,
    name=texts,
    at_m=st.tuples(*[st.floats(allow_nan=False)] * 2),
    colour=st.sampled_from(Colour),
    inner=st.dictionaries(texts, st.integers(-(2**63), 2**63 - 1), max_size=2),
)
scenario_list = st.builds(
    Scenario,
    title=texts,
    count=st.integers(-(2**63), 2**63 - 1),
    on=st.booleans(),
    note=st.none() | texts,
    places=st.lists(places, max_size=3).map(tuple),
    free=st.dictionaries(texts, st.dictionaries(texts, st.lists(texts, max_size=2)), max_size=2),
    rows=st.lists(st.lists(places, max_size=2), max_size=2),
)


@pytest.mark.heavy
@given(scenario=scenario_list)
def test_any_settings_round_trip_through_toml(
    scenario: Scenario, tmp_path_factory: pytest.TempPathFactory
) -> None:
    path = tmp_path_factory.getbasetemp() / "story.toml"
    path.write_text(dump(scenario), encoding="utf-8", newline="")
    assert load(path, Scenario, environment={}) == scenario


def test_dump_writes_plain_keys_first_and_then_sections() -> None:
    scenario = Scenario(
        title="x", places=(Place(name="a", at_m=(1.0, 2.5)),), free={"b c": {"d": ["e"]}}
    )
    assert dump(scenario) == (
        'title = "x"\ncount = 0\non = true\nrows = []\n\n'
        '[[places]]\ntype = "place"\nname = "a"\nat_m = [1.0, 2.5]\ncolour = "red"\n\n'
        '[places.inner]\n\n[free."b c"]\nd = ["e"]\n'
    )


@pytest.mark.parametrize("value", [Choice(limit=None), Choice(speed=math.nan)])
def test_none_and_nan_are_refused_instead_of_being_dropped(value: Choice) -> None:
    with pytest.raises(SettingsError, match="Choice cannot be written as TOML"):
        dump(value)


def test_value_of_the_wrong_type_is_refused_when_dumping(tmp_path: Path) -> None:

    class Wide(msgspec.Struct, frozen=True):
        """A number of 64 bits."""

        number: Any = 0
        text: str = ""

    with pytest.raises(SettingsError, match="Wide cannot be written as TOML"):
        dump(Wide(text=3))  # type: ignore[arg-type]  # a programmer's mistake is the case
