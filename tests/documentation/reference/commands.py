"""The page on commands, from what `--help` knows."""

import inspect
import re
from collections import Counter
from collections.abc import Iterator
from typing import Any

from typer.main import get_command

from tangleway.cli.command import SECTIONS, VERBS, app
from tests.documentation.reference.texts import page, prose, table
from tests.support.manual_pages import anchor

INTRODUCTION = """# Commands

All commands, in the groups of `tangleway --help`. `tangleway COMMAND --help` prints the same texts.

- Results go to standard output, everything else to standard error. A result file is written whole
  or not at all. The [exit codes](../formats/errors.md) are the same for all commands.
- `--json` prints one [JSON document](json.md), or nothing if the command fails.
- A command about a site also takes the site's folder: `tangleway status mill` means
  `tangleway status --config mill`, and so does `tangleway status` in that folder.
"""


SHARED_FROM = 5
"""An option that so many commands of one verb have is explained once, under that verb."""


def contexts(*verbs: str) -> Iterator[Any]:
    """Yield Typer's context of each of these verbs, and of all commands below them."""
    root = get_command(app)
    top = root.context_class(root, info_name="tangleway")
    for verb in verbs:
        yield from _tree(root.commands[verb], verb, top)


def _tree(command: Any, name: str, parent: Any) -> Iterator[Any]:
    command = getattr(command, "command", command)  # This loads a lazy verb.
    if not command.hidden:
        yield (context := command.context_class(command, info_name=name, parent=parent))
        for inner_name, inner in getattr(command, "commands", {}).items():
            yield from _tree(inner, inner_name, context)


def commands() -> str:
    """Return the page."""
    others = [verb for verb in VERBS if all(verb not in each for each in SECTIONS.values())]
    parts = [INTRODUCTION]
    for heading, verbs in {**SECTIONS, "More": others}.items():
        rows = ((f"[`{verb}`](#tangleway-{verb})", VERBS[verb][1]) for verb in verbs)
        parts += [f"## {heading}", table(("command", "what it does"), rows)]
        parts += map(_verb, verbs)
    return page(*parts)


def _verb(verb: str) -> str:
    top, *inner = contexts(verb)
    counts = Counter(row for each in inner for row in _arguments(each) if row[0].startswith("`-"))
    shared = [row for row, count in counts.items() if count >= SHARED_FROM]
    if len(shared) == 1:  # Its row is no longer than a link to it.
        shared = []
    return page(
        _section(top, []),
        table(("shared option", "meaning"), shared),
        *(_section(each, shared) for each in inner),
    )


def _arguments(context: Any) -> list[tuple[str, str]]:
    records = filter(None, (each.get_help_record(context) for each in context.command.params))
    return [(f"`{name}`".replace("|", "/"), _options_as_code(text)) for name, text in records]


def _section(context: Any, shared: list[tuple[str, str]]) -> str:
    command, path, rows = context.command, context.command_path, _arguments(context)
    names = ", ".join(row[0] for row in rows if row in shared)
    verb = anchor(" ".join(path.split()[:2]))
    usage = re.sub("[{}]", "", " ".join([path, *command.collect_usage_pieces(context)]))
    texts = (inspect.cleandoc(each or "") for each in (command.help, command.epilog))
    text, epilog = (prose(_options_as_code(each.replace("\b\n", ""))) for each in texts)
    return page(
        f"{'###' if path.count(' ') == 1 else '####'} {path}",
        text,
        f"```text\n{usage}\n```" if rows else "",
        table(("argument", "meaning"), [row for row in rows if row not in shared]),
        f"[Shared options](#{verb}): {names}." if names else "",
        epilog,
    )


def _options_as_code(text: str) -> str:
    """Return a text of the help in which examples and the names of options are code."""
    text = re.sub(r"(?<=: )(tangleway [^`]*?)(?=\.\s[A-Z]|\.?$)", r"`\1`", text, flags=re.DOTALL)
    pieces = text.split("`")
    pieces[::2] = [re.sub(r"(?<![\w-])--[a-z][\w-]*", r"`\g<0>`", each) for each in pieces[::2]]
    return "`".join(pieces)
