"""A text that does not fit a pattern is told what it may be made of."""

import re
from pathlib import Path
from typing import Annotated

import msgspec
import pytest

from tangleway.runtime import Name
from tangleway.settings import SettingsError, load
from tests.support.project import PACKAGES, sources


class Site(msgspec.Struct, frozen=True):
    """Names of several kinds."""

    name: Annotated[str, msgspec.Meta(pattern=r"^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$")] = "x"
    currency: Annotated[str, msgspec.Meta(pattern="^[A-Z]{3}$")] = "EUR"
    topic: Annotated[str, msgspec.Meta(pattern="^[^#+]*$")] = ""


NAME = (
    "must be 1 to 64 letters a-z, digits or . _ - without blanks, starting with a letter or digit"
)


@pytest.mark.parametrize(
    ("line", "sentence"),
    [
        ('name = "Köln Süd"', f'name: {NAME}; write "Koeln-Sued"'),
        ('name = "São João #2"', f'name: {NAME}; write "Sao-Joao-2"'),
        ('name = "東京"', f"name: {NAME}"),
        ('currency = "€"', "currency: must be 3 capital letters A-Z without blanks"),
        ('topic = "a/#"', "topic: must be a text matching regex '^[^#+]*$'"),
    ],
)
def test_pattern_mismatch_explains_the_allowed_characters_and_suggests_a_name(
    tmp_path: Path, line: str, sentence: str
) -> None:
    """A pattern that is not a simple character set is shown as it is."""
    path = tmp_path / "site.toml"
    path.write_text(line, "utf-8")
    with pytest.raises(SettingsError) as caught:
        load(path, Site, environment={})
    assert str(caught.value) == f"{path}: {sentence}"


@pytest.mark.parametrize("name", ["doc\n", "\ndoc", "a\nb", "a\tb", "=1+1", ""])
def test_empty_name_or_one_with_whitespace_or_symbols_is_refused(name: str) -> None:
    """Names appear in topics, file names and log lines."""
    with pytest.raises(msgspec.ValidationError):
        msgspec.convert(name, Name)


@pytest.mark.heavy
def test_no_validation_pattern_ends_in_a_dollar_that_allows_a_trailing_newline() -> None:
    loose = re.compile(r"""pattern=r?"[^"]*\$\"""")
    assert [str(path) for path in sources(*PACKAGES) if loose.search(path.read_text("utf-8"))] == []
