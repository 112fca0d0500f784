"""Files are read as editors and shells of any system save them."""

import random
from pathlib import Path

import msgspec
import pytest

from tangleway.settings import SettingsError, load, text_of
from tangleway.settings.texts import WESTERN

TEXT = 'title = "Müllers Säule"\nspeed = 2\n'


class Scenario(msgspec.Struct, frozen=True):
    """A whole file."""

    title: str
    speed: int


@pytest.mark.parametrize(
    "content",
    [
        TEXT.encode(),
        TEXT.encode("utf-8-sig"),
        TEXT.encode("utf-16"),
        b"\xfe\xff" + TEXT.encode("utf-16-be"),
        TEXT.encode("utf-32"),
        TEXT.replace("\n", "\r\n").encode("utf-16"),
        TEXT.replace("\n", "\r").encode(),
    ],
)
def test_file_is_read_with_any_unicode_encoding_bom_and_line_ending(
    tmp_path: Path, content: bytes
) -> None:
    path = tmp_path / "story.toml"
    path.write_bytes(content)
    assert load(path, Scenario, environment={}) == Scenario("Müllers Säule", 2)
    assert text_of(content) == TEXT


@pytest.mark.parametrize("code_page", ["cp1252", "cp850", "mac_roman"])
def test_file_in_a_legacy_code_page_is_refused_with_its_line(
    tmp_path: Path, code_page: str
) -> None:
    """Nothing in the file identifies the code page."""
    path = tmp_path / "story.toml"
    path.write_bytes(b"speed = 2\n" + TEXT.partition("\n")[0].encode(code_page))
    with pytest.raises(SettingsError, match=r"line 2 is not UTF-8 text: save the file as UTF-8$"):
        load(path, Scenario, environment={})


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be", "utf-32-le"])
def test_file_without_its_byte_order_mark_must_be_saved_again(
    tmp_path: Path, encoding: str
) -> None:
    (path := tmp_path / "story.toml").write_bytes("speed = 2".encode(encoding))
    with pytest.raises(SettingsError, match=r"line 1 is not UTF-8 text: save the file as UTF-8$"):
        load(path, Scenario, environment={})


def test_odd_text_is_read_as_it_was_written() -> None:
    """Passwords and short lists of names look unnatural in any encoding."""
    chance = random.Random(1)
    for _ in range(200):
        text = "".join(chance.choices("aZ9 #§€ÄÖÜäßéÅš\n\x1b", k=chance.randrange(30))) + "ä"
        for encoding in ("utf-8", "utf-8-sig", "utf-16"):
            assert text_of(text.encode(encoding)) == text
            assert text_of(text.encode(encoding), WESTERN) == text
        # A first pair such as `Ä€` would also be a letter in UTF-8.
        assert text_of(f"ä {text}".encode("cp1252"), WESTERN) == f"ä {text}"


def test_markdown_code_fence_around_the_settings_is_ignored(tmp_path: Path) -> None:
    """Errors still give the line numbers of the file."""
    path = tmp_path / "story.toml"
    path.write_text(f"```toml\n{TEXT}```\n", "utf-8")
    assert load(path, Scenario, environment={}) == Scenario("Müllers Säule", 2)
    path.write_text(f"```\n{TEXT}speed\n```", "utf-8")
    with pytest.raises(SettingsError, match="line 4"):
        load(path, Scenario, environment={})


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        ("speed\u00a0= 2", "no-break spaces (type plain ones)"),
        ("title = \u201cone\u201d", 'typographic quotes (type ")'),
        ("\u200bspeed = 2", "invisible characters (type the line again)"),
    ],
)
def test_error_points_out_typographic_quotes_and_invisible_characters(
    tmp_path: Path, line: str, cause: str
) -> None:
    """Word processors and web pages leave them, and no editor shows what is wrong."""
    path = tmp_path / "story.toml"
    path.write_text(f"# a story\n{line}\n", "utf-8")
    with pytest.raises(SettingsError) as caught:
        load(path, Scenario, environment={})
    assert str(caught.value).endswith(f"; that line has {cause}")
