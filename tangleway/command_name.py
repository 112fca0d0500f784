"""How the user's shell starts Tangleway, for recommended commands that can be pasted.

After `pip install` that is `tangleway`. But `make demo` installs into `.venv` and `uvx` into a
cache, and the shell looks in neither.
"""

import json
import os
import shlex
import shutil
import sys
from functools import cache
from pathlib import Path

NAME = "tangleway"


@cache
def command_name() -> str:
    """Return the words that start this program from the current folder."""
    program = program_outside_path()
    if program is None:
        return NAME
    if "UV" in os.environ and (repository := _source_repository()):
        return f"uvx --from {shlex.quote(repository)} {NAME}"

    is_below = program.is_relative_to(Path.cwd()) and program.parent != Path.cwd()
    return shlex.quote(str(program.relative_to(Path.cwd()) if is_below else program))


def program_outside_path() -> Path | None:
    """Return the running program's file if the user's shell would not find it, else None."""
    program = Path(sys.argv[0]).absolute()
    if program.name != NAME:  # It runs inside another program.
        return None

    folders = os.environ.get("PATH", os.defpath).split(os.pathsep)
    if "UV" in os.environ and Path(folders[0]) == program.parent:
        del folders[0]  # uv has added it for this run only.
    found = shutil.which(NAME, path=os.pathsep.join(folders))
    return None if found and Path(found).resolve() == program.resolve() else program


def _source_repository() -> str:
    """Return the repository from which Tangleway was installed (PEP 610); empty if none."""
    from importlib.metadata import distribution  # slow, and rarely needed

    origin = json.loads(distribution(NAME).read_text("direct_url.json") or "{}")
    if (version := origin.get("vcs_info")) is None:
        return ""
    revision = version.get("requested_revision")
    return f"{version['vcs']}+{origin['url']}" + (f"@{revision}" if revision else "")
