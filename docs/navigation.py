"""A hook of MkDocs: the navigation has the sections and pages of `README.md`."""

import re
from pathlib import Path
from typing import Any

DOCS = Path(__file__).parent


def on_config(config: dict[str, Any]) -> None:
    """Set the navigation. A page that the index lacks is left out, which fails the build."""
    config["nav"] = [{"Contents": "README.md"}]
    for section in (DOCS / "README.md").read_text("utf-8").split("\n## ")[1:]:
        title, _, links = section.partition("\n")
        config["nav"].append({title: re.findall(r"\]\(([\w/-]+\.md)\)", links)})


def on_page_markdown(markdown: str, **_page: object) -> str:
    """Drop the mark of a generated page: only a heading at the very top becomes its title."""
    return re.sub(r"\A<!--.*-->\s*", "", markdown)
