"""Records which public classes each released module mentions in its public signatures.

`python -m tests.released.mentioned` reads all releases from git. A class is public if a package
offers it, or if an offered name or a module `agent` mentions it.
"""

import ast
import gc
import io
import json
import subprocess
import tarfile
from collections import defaultdict

from tests.released.offered_list import read_list
from tests.released.releases import DATA

FUNCTIONS = ast.FunctionDef | ast.AsyncFunctionDef


def modules_of(commit):
    """Yield the name and syntax tree of each module of a release."""
    command = ["git", "archive", commit, "*.py", ":!tests", ":!examples", ":!*old_names*"]
    archive = subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout
    with tarfile.open(fileobj=io.BytesIO(archive)) as files:
        for file in filter(tarfile.TarInfo.isfile, files):
            name = file.name.removesuffix(".py").removesuffix("/__init__").replace("/", ".")
            yield name, ast.parse(files.extractfile(file).read())


def is_public(node):
    name = node.name if isinstance(node, FUNCTIONS | ast.ClassDef) else ast.unparse(node.target)
    return not name.startswith("_") or name == "__init__"


def definitions(body):
    kinds = FUNCTIONS | ast.ClassDef | ast.AnnAssign
    return [each for each in body if isinstance(each, kinds) and is_public(each)]


def mentioned_by(node):
    """Return the names in the signature of a definition, and in those of its members."""
    if isinstance(node, ast.ClassDef):
        parts, found = node.bases, {node.name}.union(*map(mentioned_by, definitions(node.body)))
    elif isinstance(node, FUNCTIONS):
        parts, found = [node.args, *filter(None, [node.returns])], set()
    else:
        parts, found = [node.annotation], set()
    inner = (each for part in parts for each in ast.walk(part))
    return found | {each.id for each in inner if isinstance(each, ast.Name)}


def bound_in(tree):
    """Return the classes and imports that a module has when it runs."""
    imports = (each for each in tree.body if isinstance(each, ast.ImportFrom))
    names = {alias.asname or alias.name for each in imports for alias in each.names}
    return names | {each.name for each in tree.body if isinstance(each, ast.ClassDef)}


def mentions_of(commit, rows):
    """Yield each module of a release with each public class that it mentions."""
    offered = {row[1] for row in rows if len(row) == 3}
    classes, public, mentions = set(), set(offered), {}
    for module, tree in modules_of(commit):
        classes |= {each.name for each in tree.body if isinstance(each, ast.ClassDef)}
        found = {node: mentioned_by(node) for node in definitions(tree.body)}
        is_agent = module.endswith(".agent")
        public.update(
            *(found[it] for it in found if is_agent or getattr(it, "name", "") in offered)
        )
        mentions[module] = set().union(*found.values()) & bound_in(tree)
    for module, names in mentions.items():
        yield from ((module, name) for name in names & classes & public if name[0] != "_")


if __name__ == "__main__":
    gc.disable()  # Syntax trees have no cycles, and collections would take most of the time.
    modules = defaultdict(set)
    for commit, rows in read_list().items():
        for module, name in mentions_of(commit, rows):
            modules[module].add(name)
    lines = [json.dumps([module, sorted(names)]) for module, names in sorted(modules.items())]
    (DATA / "mentioned.jsonl").write_text("\n".join(lines) + "\n", "utf-8")
