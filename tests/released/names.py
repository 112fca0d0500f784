"""Records the Python names that a release's manual shows.

Run `python -m tests.released.names FILE` in a release's source. Each line has a dotted name, its
evidence, and the first page that shows it:

- `code`: a program of the manual imports or uses it.
- `path`: the text has its dotted path.
- `word`: the text has the bare name as code. That may be a coincidence, so read these lines.
"""

import ast
import json
import re
import sys
from pathlib import Path

from tests.released.manual import programs_in

ROOTS = ("tangleway", "ledger_core", "vehicle_agent", "charger_agent", "parking_agent", "scenarios")

COINCIDENCES = {"charger_agent.site", "ledger_core.data", "tangleway.negotiation.next_state"}

SKIPPED = ("docs/pictures/", "docs/reference/compatibility.md")

INNER = {"tangleway.operations", "tangleway.table_readers"}

PUBLIC_SUBPACKAGES = {
    "tangleway.node.client",
    "charger_agent.drivers",
    "parking_agent.drivers",
    "tangleway.lab.fakes",
    "tangleway.lab.driver_suite",
}

BLOCK = re.compile(r"^ *```.*?^ *```", re.MULTILINE | re.DOTALL)
DOTTED = re.compile(rf"(?<![\w./-])(?:{'|'.join(ROOTS)})(?:[.:][A-Za-z_]\w*)+")


def exports():
    """Return the names that each package exports, from its stub or its literal `__all__`."""
    found = {}
    for file in (each for root in ROOTS for each in sorted(Path(root).rglob("__init__.py"))):
        stub, names = file.with_suffix(".pyi"), set()
        for node in ast.parse((stub if stub.exists() else file).read_text("utf-8")).body:
            if stub.exists() and isinstance(node, ast.ImportFrom):
                names |= {each.asname or each.name for each in node.names}
            elif isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "__all__":
                names |= {each.value for each in ast.walk(node) if isinstance(each, ast.Constant)}
        found[".".join(file.parent.parts)] = names
    return found


def is_public(package):
    match package.split("."):
        case [_] | ["tangleway", _] | ["tangleway", "extras", _]:
            return package not in INNER
    return package in PUBLIC_SUBPACKAGES


def pages():
    """Yield each page and example with its text and its Python programs."""
    files = [*sorted(Path("docs").rglob("*")), *sorted(Path("examples").rglob("*"))]
    for file in (Path("README.md"), *files):
        name = file.as_posix()
        if name.startswith(SKIPPED) or file.suffix not in {".md", ".py", ".ipynb", ".toml"}:
            continue
        text = file.read_text("utf-8")
        if file.suffix == ".md":
            yield name, text, programs_in(text)
        elif file.suffix == ".ipynb":
            cells = [each for each in json.loads(text)["cells"] if each["cell_type"] == "code"]
            yield name, "", ["".join(each["source"]) for each in cells]
        else:
            yield name, text, [text] if file.suffix == ".py" else []


def used_by(programs):
    """Yield the dotted names that a page's programs import, or reach through a module."""
    modules = {"tw": "tangleway", "core": "ledger_core"}
    for program in programs:
        try:
            nodes = list(ast.walk(ast.parse(program)))
        except SyntaxError:  # The reference shows signatures without a body.
            continue
        for node in nodes:
            if isinstance(node, ast.Import):
                modules |= {each.asname or each.name: each.name for each in node.names}
            elif isinstance(node, ast.ImportFrom) and node.module:
                for each in node.names:
                    modules[each.asname or each.name] = f"{node.module}.{each.name}"
                    yield f"{node.module}.{each.name}"
        for node in nodes:
            if isinstance(node, ast.Attribute) and getattr(node.value, "id", "") in modules:
                yield f"{modules[node.value.id]}.{node.attr}"


def paths_in(text):
    """Yield each dotted path of a text, and the packages on the way to it."""
    for path in DOTTED.findall(text.replace("tw.", "tangleway.")):
        parts = path.replace(":", ".").split(".")
        yield from (".".join(parts[:length]) for length in range(2, len(parts) + 1))


def words_in(page, text, public, *, known):
    """Yield the dotted names that a page's bare words probably mean."""
    spans = re.findall(r"`([^`\n]+)`", BLOCK.sub("", text))
    words = {match[0] for span in spans if (match := re.match(r"\w+(?=$|[.(])", span))}
    named = {each for each in public if re.search(rf"\b{re.escape(each)}\b", text)} - {"tangleway"}
    for word in sorted(words - known):
        homes = [package for package, names in public.items() if word in names]
        is_class = re.fullmatch(r"([A-Z][a-z0-9]+){2,}", word)
        likely = [each for each in homes if is_class or each.removesuffix(".drivers") in named]
        if page == "docs/reference/python.md" and "tangleway" in homes:
            likely = ["tangleway"]
        yield from (f"{package}.{word}" for package in likely)


def documented():
    """Return the evidence and the page of each documented name."""
    exported, manual, found = exports(), list(pages()), {}
    public = {package: names for package, names in exported.items() if is_public(package)}

    def add(paths, evidence, page):
        for path in paths:
            package, _, name = path.rpartition(".")
            place = Path(*path.split("."))
            is_module = place.is_dir() or Path(f"{place}.py").exists()
            is_in_module = evidence == "code" and Path(f"{place.parent}.py").exists()
            exists = name in exported.get(package, ()) or is_module or is_in_module
            if exists and place.parts[0] in ROOTS:
                found.setdefault(path, (evidence, page))

    for page, _, programs in manual:
        add(used_by(programs), "code", page)
    for page, text, _ in manual:
        add(paths_in(text), "path", page)
    for page, text, _ in manual:
        known = {path.rpartition(".")[2] for path in found}
        add(words_in(page, text, public, known=known), "word", page)
    return {path: found[path] for path in sorted(found.keys() - COINCIDENCES)}


if __name__ == "__main__":
    lines = [f"{path} {evidence} {page}\n" for path, (evidence, page) in documented().items()]
    Path(sys.argv[1]).write_text("".join(lines), "utf-8")
