"""The generated references can be read without the sources."""

import re
import string
import tomllib

import pytest

from tangleway.dashboard.town_viewer import SteppedTown
from tangleway.settings import UNITS, quantity
from tests.documentation.generated import FOLDER
from tests.documentation.reference.keys import toml, written_quantity
from tests.documentation.reference.scenario_keys import files_with_checks, listed_checks, run_checks
from tests.support.manual_pages import cells

KEY_PAGES = ("settings.md", "drivers.md", "scenarios.md")

PYTHON = re.compile(
    r"\bNone\b|>>>|``|`tangleway\.\w+\.|\b[A-Z][a-z]+\w*(Settings|Options)\b|_MAX\b"
)
"""What means something only in the sources."""

FOUND = re.compile(
    r'finding_of\(\s*"(\w+)"|Finding\(\s*name="(\w+)"|^ +"(\w+)": \[\],$', re.MULTILINE
)
"""How the checks name what they have found."""


@pytest.mark.parametrize("name", [*KEY_PAGES, "commands.md", "python.md"])
def test_every_key_option_and_field_in_the_reference_has_a_description(name: str) -> None:
    lines = (FOLDER / name).read_text("utf-8").splitlines()
    rows = [cells(line) for line in lines if line.startswith("| `")]
    assert rows
    assert [row[0] for row in rows if not row[-1] or row[-1].startswith("[")] == []


def test_python_reference_shows_no_member_that_only_the_dashboard_and_commands_use() -> None:
    town = (FOLDER / "python.md").read_text("utf-8").split("### `Town`")[1].split("###")[0]
    shown = set(re.findall(r"(?m)^\| `(\w+)", town))
    inner = {*vars(SteppedTown), "recording_trouble"} - {"time_s", "has_ended", "warnings", "save"}
    assert shown & inner == set()


@pytest.mark.parametrize("name", KEY_PAGES[:2])
def test_settings_descriptions_contain_no_python_jargon(name: str) -> None:
    """Owners read these docstrings."""
    lines = (FOLDER / name).read_text("utf-8").splitlines()
    assert list(filter(PYTHON.search, lines)) == []


@pytest.mark.parametrize(
    ("unit", "value"),
    [("token", 50_000), ("token", 1), ("w", 4_200), ("wh", 58_000), ("s", 5_400), ("s", 1.5)],
)
def test_documented_defaults_parse_back_to_the_same_value(unit: str, value: float) -> None:
    text = tomllib.loads(f"key = {written_quantity(value, UNITS[unit])}")["key"]
    assert quantity(text, UNITS[unit], is_whole=False) == value


def test_values_are_written_as_toml() -> None:
    value = [True, 'a "b"', 50_000, 0.5, {"percent": 0}]
    assert tomllib.loads(f"key = {toml(value)}")["key"] == value


@pytest.mark.parametrize("package", ["checks", "simulation"])
def test_reference_lists_exactly_the_scenario_checks_that_the_source_defines(package: str) -> None:
    sources = files_with_checks(package)
    text = "\n".join(path.read_text("utf-8") for path in sources)
    made = {name for groups in FOUND.findall(text) for name in groups if name}
    rows = run_checks() if package == "checks" else listed_checks(package)
    listed = {name.strip("`") for name, _ in rows}
    assert made <= listed
    stems = {name.rstrip(string.ascii_uppercase) for name in listed}  # as of `must_SERVICE`
    assert [stem for stem in stems if f'"{stem}' not in text] == []
