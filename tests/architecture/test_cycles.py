"""There are no import cycles. Imports for type checking count too."""

from collections.abc import Iterable, Mapping

import pytest

from tests.support.project import PACKAGES, ROOT, imports, sources


def cycles(arrows: Mapping[str, Iterable[str]]) -> list[list[str]]:
    """Return the groups of modules that import each other, each sorted by name."""
    reached = {}
    for start in arrows:
        waiting, seen = list(arrows[start]), set()
        while waiting:
            if (each := waiting.pop()) not in seen:
                seen.add(each)
                waiting += arrows[each]
        reached[start] = seen
    groups = {
        tuple(sorted({one} | {other for other in seen if one in reached[other]}))
        for one, seen in reached.items()
        if one in seen
    }
    return sorted(map(list, groups))


def module_of(path):
    """Return a file's module, and whether it is a package's `__init__`."""
    parts = path.relative_to(ROOT).with_suffix("").parts
    is_package = parts[-1] == "__init__"
    return ".".join(parts[:-1] if is_package else parts), is_package


def test_there_are_no_import_cycles():
    """No module imports itself, directly or through other modules."""
    texts = {module_of(path): path.read_text("utf-8") for path in sources(*PACKAGES)}
    modules = {module for module, _ in texts}
    arrows = {
        module: imports(text, module, modules, is_package=is_package)
        for (module, is_package), text in texts.items()
    }
    if found := cycles(arrows):
        pytest.fail("\n".join(" - ".join(each) for each in found), pytrace=False)


def test_checker_finds_import_cycles():
    """The checker names a cycle's members, even if one import is only for type checking."""
    texts = {
        "a.one": "from a import two",
        "a.two": "if TYPE_CHECKING:\n    from a.three import Three",
        "a.three": "from .one import One",
        "a.four": "import a.one",
    }
    arrows = {module: imports(text, module, set(texts)) for module, text in texts.items()}
    assert cycles(arrows) == [["a.one", "a.three", "a.two"]]
    assert cycles({"a": ["b"], "b": []}) == []
