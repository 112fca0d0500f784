"""The benchmark of the export, made small."""

import pytest

from tangleway.lab.benchmarks import export
from tangleway.lab.benchmarks.options import Options


@pytest.mark.slow
def test_export_benchmark_finds_all_copied_sales() -> None:
    [result] = export.run(Options(runs=1, is_quick=True))
    assert (result.name, result.median > 0) == ("export.year_s", True)
