"""The benchmark of studies, made small: its simulators run as processes that take turns."""

import pytest

from ledger_core import UnavailableError
from tangleway.lab.benchmarks import study
from tangleway.lab.benchmarks.bars import MEANINGS
from tangleway.lab.benchmarks.options import Options

SHORT = Options(runs=1, is_quick=True)


@pytest.mark.slow
def test_study_benchmark_gives_every_figure_of_the_page(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("ACN_PYTHON", raising=False)
    results = {result.name: result for result in study.run(SHORT)}
    assert results.keys() == {name for name in MEANINGS if name.startswith("study.")}
    assert all(result.median > 0 for result in results.values())
    assert results["study.large_s"].ratio > 1


def test_reference_that_fails_to_start_is_reported_with_its_last_line(
    tmp_path, monkeypatch: pytest.MonkeyPatch
) -> None:
    python = tmp_path / "python"
    python.write_text("#!/bin/sh\necho Traceback >&2\necho No module acnportal >&2\nexit 1\n")
    python.chmod(0o755)
    monkeypatch.setenv("ACN_PYTHON", str(python))
    with pytest.raises(UnavailableError, match=r"with acn \(No module acnportal\)"):
        study.run(SHORT)
