"""Metrics explain themselves at `/metrics`, and the alerts in the manual name existing ones."""

import re

from tests.documentation.reference.metrics import families, full_name
from tests.support.manual_pages import ROOT


async def test_each_metric_has_a_full_sentence_as_help_text() -> None:
    for reported in (await families()).values():
        for family in reported:
            assert re.fullmatch(r"[A-Z].{5,}\.", family.documentation), family.name


async def test_metrics_mentioned_in_the_operator_docs_exist() -> None:
    text = "".join(page.read_text("utf-8") for page in (ROOT / "docs/operating").glob("*.md"))
    named = set(re.findall(r"`(tangleway_\w+)", text))
    assert named
    assert named <= {
        full_name(each) for reported in (await families()).values() for each in reported
    }
