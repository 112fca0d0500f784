"""Records a release's public names and commands, as JSON lines.

Run `PYTHONPATH=. python tests/released/offered.py FILE` in a release's source.
`offered_list.py` adds that file to the list of all releases.
"""

import ast
import importlib
import inspect
import json
import sys
import textwrap
from enum import EnumType
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]

FOLDERS = (
    "*",
    "tangleway/*",
    *(f"tangleway/extras/{name}" for name in ("till", "channels", "grid", "community")),
    "tangleway/node/client",
    "charger_agent/drivers",
    "parking_agent/drivers",
)
"""The folders of the packages whose names are public."""

INNER = ("tangleway/operations", "tangleway/table_readers")
"""Exceptions to `FOLDERS`. No release has offered them."""

PACKAGES = sorted(
    ".".join(file.parent.relative_to(ROOT).parts)
    for folder in FOLDERS
    for file in ROOT.glob(f"{folder}/__init__.py")
    if file.parent.relative_to(ROOT).as_posix() not in INNER
)

KINDS = {
    inspect.Parameter.VAR_POSITIONAL: "*",
    inspect.Parameter.KEYWORD_ONLY: "=",
    inspect.Parameter.VAR_KEYWORD: "**",
}
"""The prefix of each kind of parameter that cannot be passed by position."""


def find(package, name):
    """Return what `from package import name` gives."""
    return getattr(__import__(package, fromlist=[name]), name)


def parameters(offered):
    """Return a callable's parameters, or None: `=name` is keyword-only, `name?` optional."""
    try:
        found = inspect.signature(offered).parameters.values()
    except (TypeError, ValueError):
        return None
    return " ".join(
        KINDS.get(each.kind, "") + each.name + ("" if each.default is each.empty else "?")
        for each in found
    )


@cache
def assigned_in_init(cls):
    """Return the attributes that a class's own `__init__` assigns."""
    try:
        tree = ast.parse(textwrap.dedent(inspect.getsource(vars(cls)["__init__"])))
    except (KeyError, OSError, TypeError):  # It has none, or a generated one.
        return []
    return [
        node.attr
        for node in ast.walk(tree)
        if isinstance(node, ast.Attribute)
        and isinstance(node.ctx, ast.Store)
        and ast.unparse(node.value) == "self"
    ]


def described(offered):
    """Return the parameters of an object under "", and those of each of its own public members."""
    found = {"": None if isinstance(offered, EnumType) else offered}  # Python makes their calls.
    if isinstance(offered, type):
        roots = {package.partition(".")[0] for package in PACKAGES}
        for base in offered.__mro__:
            if base.__module__.partition(".")[0] in roots:
                names = [
                    *vars(base),
                    *getattr(base, "__annotations__", {}),
                    *assigned_in_init(base),
                ]
                found |= {name: getattr(offered, name, None) for name in names if name[0] != "_"}
    return {name: parameters(found[name]) for name in sorted(found)}


def verbs(command, path=()):
    """Yield each command with its arguments, as `<1>`, and its options in all spellings."""
    options = [each for each in command.params if each.param_type_name == "option"]
    arguments = range(1, len(command.params) - len(options) + 1)
    spelled = {one for each in options for one in (*each.opts, *each.secondary_opts)}
    yield " ".join(path), [*(f"<{place}>" for place in arguments), *sorted(spelled)]
    for name, verb in sorted(getattr(command, "commands", {}).items()):
        yield from verbs(verb, (*path, name))


if __name__ == "__main__":
    from typer.main import get_command

    from tangleway.cli.command import app

    lines = [
        json.dumps([package, name, described(find(package, name))])
        for package in PACKAGES
        for name in sorted(getattr(importlib.import_module(package), "__all__", ()))
    ]
    lines += [json.dumps(each) for each in verbs(get_command(app))]
    Path(sys.argv[1]).write_text("\n".join(lines) + "\n", "utf-8")
