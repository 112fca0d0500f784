"""No module imports, by whatever way, one that imports it; imports for type checking count."""

from collections.abc import Iterable, Mapping

import pytest

from tests.support.project import PACKAGES, ROOT, imports, sources


def circles(arrows: Mapping[str, Iterable[str]]) -> list[list[str]]:
    """Return the groups of modules that reach each other, each in order of names."""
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


def test_modules_stand_in_no_circle():
    """Whoever reads a module from below meets nothing that leads back to it."""
    texts = {module_of(path): path.read_text("utf-8") for path in sources(*PACKAGES)}
    modules = {module for module, _ in texts}
    arrows = {
        module: imports(text, module, modules, is_package=is_package)
        for (module, is_package), text in texts.items()
    }
    if found := circles(arrows):
        pytest.fail("\n".join(" - ".join(each) for each in found), pytrace=False)


def test_circles_are_found():
    """A circle is found by its members, also one that is made for types alone."""
    texts = {
        "a.one": "from a import two",
        "a.two": "if TYPE_CHECKING:\n    from a.three import Three",
        "a.three": "from .one import One",
        "a.four": "import a.one",
    }
    arrows = {module: imports(text, module, set(texts)) for module, text in texts.items()}
    assert circles(arrows) == [["a.one", "a.three", "a.two"]]
    assert circles({"a": ["b"], "b": []}) == []
