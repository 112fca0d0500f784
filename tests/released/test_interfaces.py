"""The names, parameters, commands and options that a release's manual shows still exist."""

import ast
import inspect
import json
from importlib import import_module

import pytest

import tangleway as tw
from tests.released.commands import listed_commands
from tests.released.manual import released_programs
from tests.released.releases import DATA, record_files


def is_importable(path):
    package, _, name = path.rpartition(".")
    try:
        return hasattr(import_module(package), name) or bool(import_module(path))
    except ImportError:
        return False


@pytest.mark.parametrize("file", sorted(DATA.glob("*/names.txt")), ids=lambda it: it.parent.name)
def test_each_documented_name_imports(file):
    names = [line.split()[0] for line in file.read_text("utf-8").splitlines()]
    assert "tangleway.simulate" in names
    assert [name for name in names if not is_importable(name)] == []


@pytest.mark.parametrize("path", ["tangleway.nothing", "tangleway.nothing.more", "nothing.more"])
def test_missing_name_is_noticed(path):
    assert not is_importable(path)


def test_each_documented_function_accepts_its_documented_arguments():
    signatures = released_programs("docs/reference/python.md")
    assert signatures
    for signature in signatures:
        (shown,) = ast.parse(f"{signature.rstrip()}: ...").body
        today = inspect.signature(getattr(tw, shown.name))
        positional = [each.arg for each in shown.args.args]
        names = (each.arg for each in shown.args.kwonlyargs)
        keywords = dict(zip(names, shown.args.kw_defaults, strict=True))
        required = positional[: len(positional) - len(shown.args.defaults)]
        required += [name for name, default in keywords.items() if default is None]

        assert list(today.parameters)[: len(positional)] == positional, shown.name
        today.bind(*positional, **keywords)
        today.bind(**dict.fromkeys(required))


@pytest.mark.parametrize("release", record_files("commands"))
def test_each_documented_command_keeps_its_arguments_and_options(release):
    released = dict(map(json.loads, record_files("commands")[release].read_bytes().splitlines()))
    today = listed_commands()
    assert "--energy=" in released["tangleway buy"]
    assert released.keys() - today.keys() == set()
    lost = {command: set(words) - set(today[command]) for command, words in released.items()}
    assert {command: words for command, words in lost.items() if words} == {}
