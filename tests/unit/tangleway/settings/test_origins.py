"""Each value of a program's settings says where it comes from, and no secret is among them."""

from pathlib import Path
from typing import Any

import msgspec
import pytest

from tangleway.settings import FilePath, Setting, SettingsError, settings_with_origins


class Link(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A table within the settings."""

    url: str = "mqtt://127.0.0.1"
    password: str = ""
    password_file: FilePath = ""


class Outlet(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """One of several."""

    name: str
    power_w: int = 11_000
    options: dict[str, Any] = {}


class Settings(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """What a program may be told."""

    name: str
    link: Link = Link()
    outlets: tuple[Outlet, ...] = ()
    limits: tuple[int, ...] = (1, 2)


TEXT = """
name = "mill"
link = { password = "geheim", password_file = "pass" }
[[outlets]]
name = "left"
options = { api_key = "geheim", station = "CP1" }
[[outlets]]
name = "right"
power_w = 22000
"""


def shown(folder: Path, text: str = TEXT, **environment: str) -> dict[str, Setting]:
    """Return the settings in a file, by key."""
    file = folder / "mill.toml"
    file.write_text(text, "utf-8")
    found = settings_with_origins(file, Settings, environment=environment)
    return {each.key: each for each in found}


def test_each_value_is_shown_with_its_source_file_variable_or_default(tmp_path: Path) -> None:
    """This includes values in tables and lists. Secrets are masked."""
    found = shown(tmp_path, TANGLEWAY_NAME="other", TANGLEWAY_LINK_URL="mqtt://joe:geheim@host")
    file = str(tmp_path / "mill.toml")
    assert {key: (each.value, each.origin) for key, each in found.items()} == {
        "name": ("other", "TANGLEWAY_NAME"),
        "link.url": ("mqtt://***@host", "TANGLEWAY_LINK_URL"),
        "link.password": ("***", file),
        "link.password_file": (str(tmp_path / "pass"), file),
        "outlets[0].name": ("left", file),
        "outlets[0].power_w": (11_000, "default"),
        "outlets[0].options.api_key": ("***", file),
        "outlets[0].options.station": ("CP1", file),
        "outlets[1].name": ("right", file),
        "outlets[1].power_w": (22_000, file),
        "outlets[1].options": ({}, "default"),
        "limits": ([1, 2], "default"),
    }


def test_unknown_key_is_refused_when_showing_settings(tmp_path: Path) -> None:
    with pytest.raises(SettingsError, match="nam is unknown here"):
        shown(tmp_path, 'nam = "mill"')
