"""How the user's shell starts and extends Tangleway, for commands that can be pasted.

After `pip install` that is `tangleway`. But `make demo` installs into `.venv` and `uvx` into a
cache, and the shell looks in neither.
"""

import json
import os
import shlex
import shutil
import sys
from functools import cache
from importlib.util import find_spec
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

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


def install_advice(extra: str) -> str:
    """Return how to add an extra to this copy of Tangleway, as the remedy of a message.

    The name `tangleway` is not published, so the command names the source of this copy.
    """
    origin = _origin()
    repository = _source_repository()
    if repository and "UV" in os.environ and program_outside_path():
        return f"start it with uvx --from {shlex.quote(f'{NAME}[{extra}] @ {repository}')} {NAME}"

    python = shlex.quote(sys.executable)
    pip = f"{python} -m pip install" if find_spec("pip") else f"uv pip install --python {python}"
    address = urlsplit(origin.get("url", ""))
    if repository:
        return f"run {pip} {shlex.quote(f'{NAME}[{extra}] @ {repository}')}"
    if address.scheme == "file" and (source := Path(unquote(address.path))).exists():
        editable = " -e" if origin.get("dir_info", {}).get("editable") else ""
        return f"run {pip}{editable} {shlex.quote(f'{source}[{extra}]')}"
    return f"run {pip} '.[{extra}]' in a clone of Tangleway"


def _source_repository() -> str:
    """Return the repository from which Tangleway was installed; empty if none."""
    origin = _origin()
    if (version := origin.get("vcs_info")) is None:
        return ""
    revision = version.get("requested_revision")
    return f"{version['vcs']}+{origin['url']}" + (f"@{revision}" if revision else "")


def installed_version() -> str:
    """Return Tangleway's version."""
    from importlib.metadata import version  # slow, and rarely needed

    return version(NAME)


def _origin() -> dict[str, Any]:
    """Return from where Tangleway was installed (PEP 610); empty if that is unknown."""
    from importlib.metadata import PackageNotFoundError, distribution  # slow, and rarely needed

    try:
        return dict(json.loads(distribution(NAME).read_text("direct_url.json") or "{}"))
    except PackageNotFoundError:
        return {}
