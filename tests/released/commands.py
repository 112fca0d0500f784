"""Records the commands that a release's manual lists, with their arguments and options.

Run `python -m tests.released.commands FILE` in a release's source.
"""

import json
import sys
from pathlib import Path

from tangleway.cli.command import VERBS
from tests.documentation.reference.commands import contexts


def described(command):
    """Return a command's arguments as `<1>`, and its options, with `=` if they take a value."""
    shown = [each for each in command.params if not each.hidden]
    options = [each for each in shown if each.param_type_name == "option"]
    arguments = [f"<{place}>" for place in range(1, len(shown) - len(options) + 1)]
    spellings = [
        spelling + ("" if each.is_flag or each.count else "=")
        for each in options
        for spelling in (*each.opts, *each.secondary_opts)
    ]
    return [*arguments, *sorted(spellings)]


def listed_commands():
    """Return the arguments and options of each command of the reference, by its words."""
    return {each.command_path: described(each.command) for each in contexts(*VERBS)}


if __name__ == "__main__":
    lines = [json.dumps(each) + "\n" for each in sorted(listed_commands().items())]
    Path(sys.argv[1]).write_text("".join(lines), "utf-8")
