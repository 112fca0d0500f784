"""Each public class has a unique name in the whole source."""

import re
from collections import defaultdict

import pytest

from tests.support.project import PACKAGES, ROOT, sources


def classes(text):
    """Return the public classes of a module."""
    return re.findall(r"^class ([^\W_]\w*)", text, re.MULTILINE)


def shared(texts):
    """Return each name that several classes share, with the sorted places of these classes."""
    places = defaultdict(list)
    for place, text in texts.items():
        for name in classes(text):
            places[name].append(place)
    return {name: found for name, found in places.items() if len(found) > 1}


def test_public_class_names_are_unique():
    """A search for a class name then finds exactly one class."""
    texts = {str(path.relative_to(ROOT)): path.read_text("utf-8") for path in sources(*PACKAGES)}
    found = [f"{name}: {', '.join(places)}" for name, places in sorted(shared(texts).items())]
    if found:
        pytest.fail("\n".join(found), pytrace=False)


def test_checker_finds_duplicate_names():
    """The checker finds two classes with one name, but ignores private and nested classes."""
    texts = {"a": "class Bay: ...\nclass _Row: ...", "b": "class Bay: ...\nclass _Row: ..."}
    assert shared(texts) == {"Bay": ["a", "b"]}
    assert shared({"a": "class Bay:\n    class Size: ...", "b": "class Size: ..."}) == {}
