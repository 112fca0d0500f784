"""A hook of MkDocs: the navigation has a section for each folder, in the order of `README.md`."""

import re
from pathlib import Path
from typing import Any

DOCS = Path(__file__).parent

SECTIONS = {
    "start": "Start",
    "cars": "Cars",
    "charging": "Charging",
    "visitors": "Visitors",
    "parking": "Parking",
    "operating": "Operating",
    "concepts": "Concepts",
    "extras": "Extras",
    "formats": "Formats",
    "reference": "Reference",
}
"""The title of each folder, in reading order."""


def on_config(config: dict[str, Any]) -> None:
    """Set the navigation. A page that the index lacks is left out, which fails the build."""
    listed = re.findall(r"\]\(([\w/-]+\.md)\)", (DOCS / "README.md").read_text("utf-8"))
    config["nav"] = [
        {"Contents": "README.md"},
        *(
            {title: [page for page in dict.fromkeys(listed) if page.startswith(f"{folder}/")]}
            for folder, title in SECTIONS.items()
        ),
    ]


def on_page_markdown(markdown: str, **_page: object) -> str:
    """Drop the mark of a generated page: only a heading at the very top becomes its title."""
    return re.sub(r"\A<!--.*-->\s*", "", markdown)
