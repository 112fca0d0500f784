"""Finds the commands and settings that the source's messages recommend, and checks them."""

import ast
import re
import shlex
from functools import cache

from typer.main import get_command

from tangleway.cli.command import app

VALUE = "\u2047"
"""Stands for a value that a message inserts."""

QUOTED = "\u2048"
"""The same for a value that `command_line` has quoted."""

COMMAND = re.compile(r"(?<![\w./-])tangleway (?=[a-z])((?:[^`;:(),.\n]|[.,:](?=\S)|(?<= )\.)*)")
KEY = re.compile(r"(?<![\w./{-])[a-z][a-z0-9]*(?:_[a-z0-9]+)+(?![\w(/-])")
SENTENCE = re.compile(r"[a-z]+ [a-z]+ [a-z]+")

PROSE = re.compile(
    "again|and|at|before|does|first|for|from|if|in|instead|on|or|shows|there|to|with"
)
"""The words with which a sentence goes on after a command."""

FOUND_IN_SITE = {"config", "data"}
"""The parameters that a site's folder supplies: the current one, or the one of `with_site`."""


def messages(source):
    """Yield the line and text of each string that is not a docstring."""
    tree = ast.parse(source)
    inner = set()
    for node in ast.walk(tree):
        if isinstance(node, ast.Expr):
            inner.add(node.value if isinstance(node.value, ast.Constant) else None)
        elif isinstance(node, ast.JoinedStr):
            inner.update(node.values)
    for node in ast.walk(tree):
        if isinstance(node, ast.JoinedStr):
            yield (
                node.lineno,
                "".join(
                    getattr(each, "value", VALUE) if isinstance(each, ast.Constant) else VALUE
                    for each in node.values
                ),
            )
        elif isinstance(node, ast.Constant) and isinstance(node.value, str) and node not in inner:
            yield node.lineno, re.sub(r"\{\w+(![rs])?\}", VALUE, node.value)
        elif isinstance(node, ast.Call) and ast.unparse(node.func) == "command_line":
            words = [it.value if isinstance(it, ast.Constant) else QUOTED for it in node.args]
            if not any(isinstance(each, ast.Starred) for each in node.args) and words[0] != QUOTED:
                yield node.lineno, f"tangleway {shlex.join(map(str, words))}"


@cache
def _root():
    return get_command(app)


def _loaded(command):
    return command.command if type(command).__name__ == "LazyVerb" else command


def command_faults(text):
    """Yield what keeps each command in a message from working as printed."""
    for line in COMMAND.findall(text):
        if fault := _fault(re.findall(r"\"[^\"]*\"|'[^']*'|\S+", line)):
            yield f"tangleway {line.strip()}: {fault}"


def _fault(words):
    command = _root()
    while words and words[0] in getattr(command, "commands", {}):
        command = _loaded(command.commands[words.pop(0)])
    words = words[
        : next((at for at, each in enumerate(words) if PROSE.fullmatch(each)), len(words))
    ]
    if any(VALUE in each for each in words):
        return "build it with command_line, which quotes its values"
    if hasattr(command, "commands") and words and not words[0].startswith(("-", "'" + QUOTED)):
        return "" if command.invoke_without_command else f"there is no verb {words[0]}"
    if "--help" in words or hasattr(command, "commands"):
        return ""

    options = {name: each for each in command.params for name in (*each.opts, *each.secondary_opts)}
    given, arguments = set(), 0
    while words:
        word = words.pop(0)
        if not word.startswith("-"):
            arguments += 1
        elif word not in options:
            return f"there is no option {word}"
        else:
            given.add(options[word].name)
            if not options[word].is_flag and not words:
                return f"{word} lacks its value"
            del words[: 0 if options[word].is_flag else 1]

    required = [it for it in command.params if it.required and it.name not in FOUND_IN_SITE | given]
    named = [each.opts[0] for each in required if each.opts[0].startswith("-")]
    lacking = [
        *named,
        *[each.name.upper() for each in required if each.opts[0] not in named][arguments:],
    ]
    return f"it lacks {' '.join(lacking)}" if lacking else ""


def keys_in(text):
    """Return the words like `power_w_max` in a sentence for people."""
    return KEY.findall(text) if SENTENCE.search(text) else []
