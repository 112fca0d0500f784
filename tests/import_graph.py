"""Which files of the project import which, also through the stubs of lazy packages."""

import ast
import re
from collections import defaultdict
from pathlib import Path

IMPORT = re.compile(
    r"^[ \t]*from ([\w.]+) import (\([^)]*\)|[^\n#]*)|^[ \t]*import ([\w.]+)", re.MULTILINE
)
"""Parsing four thousand files would take longer than the first tests."""

NAME = re.compile(r"(\w+)(?: as \w+)?")
COMMENT = re.compile(r"#.*")

TOP_NAME = re.compile(r"\btw\.(\w+)")
"""A use of `import tangleway as tw`."""


def module_of(file):
    parts = file.with_suffix("").parts
    return ".".join(parts[:-1] if parts[-1] == "__init__" else parts)


class ImportGraph:
    """The imports between the Python files in some folders of a project."""

    def __init__(self, root, folders):
        files = [each for name in folders for each in sorted((root / name).rglob("*.py"))]
        self.texts = {each.relative_to(root): each.read_text("utf-8") for each in files}
        self._files = {module_of(each): each for each in self.texts}
        self._exports = {}
        for stub in (each for name in folders for each in (root / name).rglob("__init__.pyi")):
            self._read_stub(stub.read_text("utf-8"), module_of(stub.relative_to(root)))

        self._importers = defaultdict(set)
        for file, text in self.texts.items():
            for module in self._imports(text):
                self._importers[module].add(file)

    def distances_to(self, file):
        """Return each file that leads to one, which may be deleted, with the number of imports."""
        distances = {file: 0}
        for each in (waiting := [file]):
            for importer in sorted(self._importers[module_of(each)] - distances.keys()):
                distances[importer] = distances[each] + 1
                waiting.append(importer)
        return distances

    def _read_stub(self, text, package):
        for node in ast.parse(text).body:
            if isinstance(node, ast.ImportFrom):
                source = ".".join(filter(None, [package if node.level else "", node.module]))
                for alias in node.names:
                    self._exports[package, alias.asname or alias.name] = source, alias.name

    def _imports(self, text):
        for source, names, plain in IMPORT.findall(text):
            if plain:
                yield plain
            for name in NAME.findall(COMMENT.sub("", names)):
                yield from self._origins(source, name)
        for name in TOP_NAME.findall(text):
            yield from self._origins("tangleway", name)

    def _origins(self, source, name):
        while (origin := self._exports.get((source, name), (source, name))) != (source, name):
            source, name = origin
        yield f"{source}.{name}"  # It may be a module.
        if f"{source}.{name}" not in self._files:
            yield source


def is_test(file: Path):
    return file.parts[0] == "tests" and file.match("test_*.py")
