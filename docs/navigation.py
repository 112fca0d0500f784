"""Hooks of MkDocs: the navigation follows `README.md`, and old addresses follow `moved.toml`."""

import os
import re
import tomllib
from pathlib import Path
from typing import Any

DOCS = Path(__file__).parent

REDIRECT = """<!doctype html>
<meta charset="utf-8">
<title>This page has moved</title>
<link rel="canonical" href="{address}">
<meta http-equiv="refresh" content="0; url={address}">
<p>This page has <a href="{address}">moved</a>.</p>
"""


def on_config(config: dict[str, Any]) -> None:
    """Set the navigation. A page that the index lacks is left out, which fails the build."""
    config["nav"] = [{"Home": "README.md"}]
    for section in (DOCS / "README.md").read_text("utf-8").split("\n### ")[1:]:
        title, _, links = section.partition("\n")
        config["nav"].append({title: re.findall(r"\]\(([\w/-]+\.md)\)", links)})


def on_page_markdown(markdown: str, **_page: object) -> str:
    """Drop the mark of a generated page: only a heading at the very top becomes its title."""
    return re.sub(r"\A<!--.*-->\s*", "", markdown)


def on_post_build(config: dict[str, Any]) -> None:
    """Write a redirect at the address of each page that has moved."""
    for old, new in tomllib.loads((DOCS / "moved.toml").read_text("utf-8")).items():
        file = Path(config["site_dir"], old).with_suffix(".html")
        address = os.path.relpath(new, Path(old).parent).replace(".md", ".html")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(REDIRECT.format(address=address), "utf-8")
