"""Where a report goes: a wrong path is named before anything runs."""

from pathlib import Path

import pytest

from scenarios.errors import ResultFileError
from scenarios.reporting import check_report_file, result_file, write_report
from tests.unit.scenarios.reporting.pictures import picture


def test_result_json_is_written_beside_the_report_by_default() -> None:
    report, json = Path("/a/f.html"), Path("/b/g.json")
    assert result_file(report, None) == Path("/a/f.json")
    assert result_file(report, json) == json
    assert result_file(None, json) == json
    assert result_file(None, None) is None


def test_report_path_that_is_a_folder_in_a_missing_folder_or_json_is_refused(
    tmp_path: Path,
) -> None:
    with pytest.raises(ResultFileError, match="is not a folder"):
        check_report_file(tmp_path / "gone" / "f.html")
    with pytest.raises(ResultFileError, match="is a folder"):
        check_report_file(tmp_path)
    with pytest.raises(ResultFileError, match=r"name the report f\.html"):
        check_report_file(tmp_path / "f.json")
    assert list(tmp_path.iterdir()) == []


def test_report_replaces_the_old_file_and_leaves_no_temporary_file(tmp_path: Path) -> None:
    path = tmp_path / "f.html"
    path.write_text("old")
    check_report_file(path)
    write_report(path, picture())
    assert path.read_text("utf-8").endswith("</html>\n")
    assert list(tmp_path.iterdir()) == [path]
