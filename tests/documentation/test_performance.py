"""The page on performance is the one that the committed documents give, picture included."""

import json
import re
import shutil
from pathlib import Path

from tangleway.lab.benchmarks import write_page
from tangleway.lab.benchmarks.bars import PROMISES
from tests.support.manual_pages import ROOT

FOLDER = ROOT / "docs" / "reference" / "performance"


def test_performance_page_matches_the_one_generated_from_the_committed_benchmark_results(
    tmp_path: Path,
) -> None:
    """Nothing in it is written by hand: `tangleway bench page` gives the same."""
    copy = tmp_path / FOLDER.name
    shutil.copytree(FOLDER, copy)
    page = write_page(copy)
    assert page.read_text("utf-8") == FOLDER.with_name("performance.md").read_text("utf-8")
    assert (copy / "bars.svg").read_bytes() == (FOLDER / "bars.svg").read_bytes()


def test_readme_speed_figures_are_the_rounded_ones_of_the_performance_page() -> None:
    readme = " ".join((ROOT / "README.md").read_text("utf-8").split())
    page = FOLDER.with_name("performance.md").read_text("utf-8")

    def measured(name: str, digits: int) -> str:
        figure = re.search(rf"^\| `{name}` \|[^|]*\| ([\d,.]+) ", page, re.MULTILINE)[1]
        exact = float(figure.replace(",", ""))
        rounded = float(f"{exact:.{digits}g}")
        return f"{rounded:,.0f}"

    assert f"about {measured('node.throughput', 2)} payments a second" in readme
    assert f"{measured('node.singly', 2)} one by one" in readme
    assert f"100 cars takes about {measured('study.day_s', 1)} s" in readme


def test_performance_page_gives_no_verdict_on_targets_measured_only_in_a_quick_run() -> None:
    hurried, thorough = set[str](), set[str]()
    for path in FOLDER.glob("*.json"):
        document = json.loads(path.read_bytes())
        names = {result["name"] for result in document["results"]}
        (hurried if document["machine"].get("is_quick") else thorough).update(names)
    text = FOLDER.with_name("performance.md").read_text("utf-8")
    rows = [line for line in text.splitlines() if line.startswith("| `")]
    assert len(rows) > 20
    unjudged = {row.split("`")[1] for row in rows if "not judged: quick" in row}
    assert unjudged == (hurried - thorough) & PROMISES.keys()
