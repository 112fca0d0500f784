"""Shared test code is in a helper module, in `tests/support`, or in a conftest's fixture."""

import pytest

from tests.support.project import ROOT, imports, sources


@pytest.fixture(scope="module")
def arrows() -> list[tuple[str, str]]:
    """Return each import within the tests, as a pair of importer and imported module."""
    files = {".".join(f.relative_to(ROOT).with_suffix("").parts): f for f in sources("tests")}
    return [
        (name, imported)
        for name, file in files.items()
        for imported in imports(file.read_text("utf-8"), name, set(files))
    ]


def test_no_module_imports_a_test_file_or_a_conftest(arrows):
    assert [
        (a, b) for a, b in arrows if b.rpartition(".")[2].startswith(("test_", "conftest"))
    ] == []


def test_shared_helpers_import_no_test_folder(arrows):
    shared = [(a, b) for a, b in arrows if a.startswith("tests.support.")]
    assert shared
    assert [(a, b) for a, b in shared if not b.startswith("tests.support.")] == []
