"""The pages of the manual that are written from the code.

`python -m tests.documentation.generated` writes them anew; a test fails when one is out of date.
"""

from tests.documentation.reference.alerts import alerts
from tests.documentation.reference.commands import commands
from tests.documentation.reference.documents import documents
from tests.documentation.reference.formats import messages, verdicts
from tests.documentation.reference.limits import limits
from tests.documentation.reference.metrics import metrics
from tests.documentation.reference.python import python
from tests.documentation.reference.scenario_keys import scenario_list
from tests.documentation.reference.settings import drivers, register_maps, settings
from tests.support.manual_pages import ROOT

FOLDER = ROOT / "docs" / "reference"

MARK = "<!-- Generated from the code by `python -m tests.documentation.generated`. Do not edit. -->"

PAGES = {
    "settings.md": settings,
    "drivers.md": drivers,
    "register-maps.md": register_maps,
    "scenarios.md": scenario_list,
    "commands.md": commands,
    "json.md": documents,
    "python.md": python,
    "alerts.md": alerts,
    "metrics.md": metrics,
    "limits.md": limits,
    "messages.md": messages,
    "verdicts.md": verdicts,
}
"""What writes each page, from its heading on."""


def written(name: str) -> str:
    """Return a page as the code gives it now."""
    text = PAGES[name]().strip().replace("[story ", "[simulated ")  # units in docstrings
    return f"{MARK}\n\n{text}\n"


if __name__ == "__main__":
    for each in PAGES:
        (FOLDER / each).write_text(written(each), "utf-8")
