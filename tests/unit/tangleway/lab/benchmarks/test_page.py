"""The page on performance says what the JSON says, and nothing else."""

import re
import xml.etree.ElementTree as ET
from pathlib import Path

import msgspec
import pytest

from tangleway.lab.benchmarks import Document, encode
from tangleway.lab.benchmarks.bars import MEANINGS
from tangleway.lab.benchmarks.page import BenchFileError, FigureNote, Notes, page_text, write_page
from tangleway.lab.benchmarks.report import Machine, Result, summarize

MACHINE = Machine(cpu="Abacus 3", vectors="AVX2", cores=2, python="CPython 3.11.7", os="Linux 6.1")


def times(name: str, ratio: float) -> Result:
    return summarize(name, [ratio * 20_000], unit="records/s", peer_name="p", peer_figures=[2e4])


RATE = times("node.throughput", 2)


def document(*results: Result, **machine) -> Document:
    return Document(machine=msgspec.structs.replace(MACHINE, **machine), results=list(results))


def row(text: str, name: str) -> list[str]:
    """Return the cells of a figure's row."""
    [line] = re.findall(rf"^\| `{re.escape(name)}` \| (.*) \|$", text, re.MULTILINE)
    return [cell.strip() for cell in line.split(" | ")]


def test_every_metric_has_a_row_with_its_result_or_not_measured() -> None:
    text = page_text({"node": document(RATE)}, Notes(), folder="performance")
    for name in set(MEANINGS) - {"node.throughput"}:
        assert row(text, name)[1] == "not measured"
    assert row(text, "node.throughput")[1:] == [
        "40,000 transactions/s",
        "2x p (40,000 ÷ 20,000)",
        "2 to 2",
        "1",
        "≥ 5x: missed by 2.5 times",
    ]


@pytest.mark.parametrize(
    ("result", "machine", "verdict"),
    [
        (times("node.throughput", 6.4), {}, "≥ 5x: met"),
        (times("node.throughput", 6.4), {"vectors": "AVX-512 IFMA"}, "≥ 8x: missed by 25.0%"),
        (times("node.throughput", 6.4), {"vectors": "AVX-512 IFMA", "cpu": "Intel"}, "≥ 6x: met"),
        (times("node.throughput", 1), {"vectors": ""}, "nothing for this processor"),
        (times("site.processor_s", 2.5), {"vectors": ""}, "≤ 3.15x: met"),
        (times("site.processor_s", 6.3), {}, "≤ 3.15x: missed by 2 times"),
        (times("site.syncs", 0.5), {"is_quick": True}, "≤ 1x: not judged: quick (met)"),
        (summarize("node.singly", [1.0], unit="1/s"), {}, "not judged: no reference"),
    ],
)
def test_ratio_is_compared_with_the_target_for_the_measured_processor(
    result, machine, verdict
) -> None:
    text = page_text({"any": document(result, **machine)}, Notes(), folder="performance")
    assert row(text, result.name)[-1] == verdict


def test_missed_target_is_shown_with_its_note_if_the_folder_has_one() -> None:
    notes = Notes(
        notes=(FigureNote(figures=("node",), where="Signatures take it.", tried="Lanes."),)
    )
    documents = {"node": document(RATE)}
    text = page_text(documents, notes, folder="performance")
    assert "`node.throughput`:** Signatures take it." in text
    assert "*Tried and next:* Lanes." in text
    assert "Missed targets" not in page_text(documents, Notes(), folder="performance")


def test_verdict_is_on_the_median_ratio_and_the_row_has_its_range() -> None:
    result = summarize("site.syncs", [9, 3, 1], unit="s", peer_name="p", peer_figures=[3, 4, 4])
    text = page_text({"site": document(result)}, Notes(), folder="performance")
    assert row(text, "site.syncs")[2:] == ["0.75x p (3 ÷ 4)", "0.25 to 3", "3", "≤ 1x: met"]


@pytest.mark.parametrize(("peer", "extremes"), [({"pairs": [[4, 2], [6, 2]]}, "2 to 3"), ({}, "")])
def test_results_of_earlier_releases_show_the_range_if_they_have_pairs(
    tmp_path: Path, peer, extremes
) -> None:
    result = {"name": "node.singly", "unit": "1/s", "median": 5, "min": 4, "max": 6, "runs": 2}
    result |= {"peer": {"name": "p", "median": 2, **peer}, "ratio": 2.5}
    folder = tmp_path / "performance"
    folder.mkdir()
    (folder / "node.json").write_bytes(
        msgspec.json.encode({"machine": MACHINE, "results": [result]})
    )
    cells = row(write_page(folder).read_text("utf-8"), "node.singly")
    assert cells[1:] == ["5 1/s", "2.5x p", extremes, "2", "≥ 3.3x: missed by 32.0%"]


def test_each_row_names_its_processor_if_results_come_from_several() -> None:
    other = document(times("peers.sqlite", 0.1), cpu="Slate(R) Processor @ 2.00GHz")
    text = page_text({"node": document(RATE), "peers": other}, Notes(), folder="performance")
    assert row(text, "node.throughput")[-2] == "Abacus 3"
    assert row(text, "peers.sqlite")[-1] == "Slate 2.00GHz"
    assert "Do not compare" in text


def test_metric_in_several_result_files_is_taken_from_its_own_benchmark() -> None:
    other = summarize("node.throughput", [1.0], unit="records/s")
    documents = {"ant": document(other), "node": document(RATE), "zoo": document(other)}
    assert (
        row(page_text(documents, Notes(), folder="f"), "node.throughput")[1]
        == "40,000 transactions/s"
    )


def test_time_profile_table_lists_the_components_and_their_sum() -> None:
    parts = [
        summarize("parts.signatures", [30.0], unit="us/record"),
        summarize("parts.log", [10.0], unit="us/record"),
    ]
    text = page_text({"parts": document(*parts)}, Notes(), folder="performance")
    assert "| signatures | 30 |" in text
    assert "| all | 40 |" in text


def test_page_and_chart_are_written_reproducibly(tmp_path: Path) -> None:
    folder = tmp_path / "performance"
    folder.mkdir()
    (folder / "node.json").write_bytes(encode(document(RATE)))
    (folder / "notes.toml").write_text(
        '[[notes]]\nfigures = ["node"]\nwhere = "There."\n'
        '[[others]]\nwhat = "one"\nfigure = "1 s"\nhow = "a watch"\n'
    )
    page = write_page(folder)
    assert page == tmp_path / "performance.md"
    first = page.read_text("utf-8")
    assert "(performance/bars.svg)" in first
    assert "There." in first
    assert "| one | 1 s | a watch |" in first
    assert write_page(folder).read_text("utf-8") == first
    prose = [line for line in first.splitlines() if not line.startswith("|")]
    assert max(map(len, prose)) <= 100


@pytest.mark.parametrize("name", ["node.json", "notes.toml"])
def test_corrupt_input_file_is_reported_and_no_page_is_written(tmp_path: Path, name: str) -> None:
    folder = tmp_path / "performance"
    folder.mkdir()
    (folder / name).write_text("[[")
    with pytest.raises(BenchFileError, match=re.escape(name)):
        write_page(folder)
    assert not (tmp_path / "performance.md").exists()


def test_chart_shows_a_met_target_as_above_1x_even_where_lower_is_better(tmp_path: Path) -> None:
    folder = tmp_path / "performance"
    folder.mkdir()
    (folder / "any.json").write_bytes(encode(document(RATE, times("site.syncs", 0.5))))
    write_page(folder)
    words = [element.text for element in ET.parse(folder / "bars.svg").iter() if element.text]
    assert words[-4:] == ["node.throughput", "0.4x, missed", "site.syncs", "2x, met"]


def test_chart_draws_the_range_of_the_ratios_around_their_median(tmp_path: Path) -> None:
    folder = tmp_path / "performance"
    folder.mkdir()
    result = summarize("site.syncs", [1, 2, 4], unit="s", peer_name="p", peer_figures=[2] * 3)
    (folder / "site.json").write_bytes(encode(document(result)))
    write_page(folder)
    chart = ET.parse(folder / "bars.svg")
    left, _, right = map(float, re.findall(r"[\d.]+", chart.find("{*}path").get("d")))
    assert left < right
    assert float(chart.find("{*}circle").get("cx")) == pytest.approx((left + right) / 2)


def test_folder_without_measurements_raises_and_writes_no_page(tmp_path: Path) -> None:
    with pytest.raises(BenchFileError, match="has no measurements: run `tangleway bench all"):
        write_page(tmp_path)
    assert list(tmp_path.parent.glob(f"{tmp_path.name}*")) == [tmp_path]


def test_row_shows_the_figures_of_the_run_with_the_median_ratio():
    """The median figure is 30, but the run with the median ratio had 40."""
    result = summarize(
        "node.throughput", [10, 30, 40], unit="s", peer_name="p", peer_figures=[10, 10, 20]
    )
    text = page_text({"node": document(result)}, Notes(), folder="performance")
    assert row(text, "node.throughput")[1:3] == ["40 s", "2x p (40 ÷ 20)"]
