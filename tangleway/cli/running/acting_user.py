"""Lets a command act as the user who owns its site, network or backup.

Files that root creates there would stop the service, and the folder's code would run as root.
"""

import os
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from tangleway.cli.arguments.folder_owner import (
    PROGRAMS,
    VERBS,
    CommandPaths,
    nearest_existing,
    owned_place,
)

SERVICE_CACHE = Path("/var/cache/tangleway")
"""Where the systemd units keep the compiled engines."""

WRITE_HERE = {
    ("site", "diagnostics"),
    ("ledger", "card"),
    ("ledger", "take-over"),
    ("receipt", "get"),
}
"""The commands that write into the working folder, unless another place is named."""

SERVERS = {("site", "run"), ("ledger", "run"), ("kiosk", "run"), *((verb,) for verb in PROGRAMS)}
"""The commands that listen, perhaps at a port that only root can open."""


def act_as_owner(arguments: Sequence[str]) -> None:
    """Switch from root to the folder's owner, and find a place for the state of a homeless user.

    Raises:
        InputError: Root cannot switch.
    """
    has_users = sys.platform == "linux" and hasattr(os, "geteuid")
    if not has_users or not arguments or arguments[0] not in VERBS:
        return
    if os.geteuid() != 0 and _is_writable(os.environ.get("HOME", "")):
        return
    _forget_hidden_home()
    paths = CommandPaths.of(arguments)
    place = owned_place(paths)
    if place is None or not os.path.exists(place) or (owner := place.stat()).st_uid == 0:  # noqa: PTH110 (never raises)
        return

    if os.geteuid() == 0:
        _switch(owner, paths)
    if os.geteuid() == owner.st_uid and not _is_writable(os.environ.get("HOME", "")):
        _use_folders_of_service(place)


def _forget_hidden_home() -> None:
    """Count a home folder that cannot be entered as absent, as under systemd's `ProtectHome=yes`.

    PostgreSQL's library looks there for certificates, and otherwise refuses each TLS connection.
    """
    try:
        Path(os.environ.get("HOME", ""), ".postgresql").stat()
    except PermissionError:
        os.environ["HOME"] = "/nonexistent"
    except OSError:
        return


def _switch(owner: os.stat_result, paths: CommandPaths) -> None:
    from tangleway.basics.capabilities import Privilege
    from tangleway.cli.switching_users import switch_user

    here = []
    with suppress(OSError):
        here = [Path.cwd()]
    named = [each for each in (*paths.subjects, *paths.inputs) if os.path.lexists(each)]
    installation = [Path(os.path.realpath(each)) for each in (sys.executable, *sys.path) if each]
    installation = [each for each in installation if each.exists()]
    read = [*(named or here), *installation, Path(__file__)]

    outputs = paths.outputs or (here if paths.verbs in WRITE_HERE else [])
    if paths.verbs == ("ledger", "renew"):  # It rewrites the cards that it is given.
        outputs = named
    written = [each if each.is_dir() else nearest_existing(each.parent) for each in outputs]

    def needs() -> Privilege:
        """Return what the owner lacks to use the paths that root has named."""
        privileges = Privilege.LOW_PORTS if paths.verbs in SERVERS else Privilege.NONE
        if any(_is_denied_by_others(each, os.R_OK) for each in read):
            privileges |= Privilege.READ_ANYWHERE
        if any(_is_denied_by_others(each, os.W_OK | os.X_OK) for each in written):
            privileges |= Privilege.WRITE_ANYWHERE
        for name in ("XDG_STATE_HOME", "XDG_CACHE_HOME", "XDG_DATA_HOME", "TMPDIR"):
            if name in os.environ and not _may_create(Path(os.environ[name]).absolute()):
                del os.environ[name]  # It is root's.
        return privileges

    switch_user(owner.st_uid, group=owner.st_gid, needs=needs)


def _is_denied_by_others(path: Path, mode: int) -> bool:
    """Return whether another user's file or folder keeps this user from a path.

    The user's own ones do not count: otherwise `chmod` would get its code a capability of root.
    """
    steps = [*((each, os.X_OK) for each in reversed(path.parents)), (path, mode)]
    denied = next((each for each, needed in steps if not os.access(each, needed)), None)
    with suppress(OSError):
        return denied is not None and denied.lstat().st_uid != os.geteuid()
    return False


def _use_folders_of_service(place: Path) -> None:
    """Keep state and cache where the systemd units do: in the user's outermost folder."""
    own = [each for each in (place, *place.parents) if each.stat().st_uid == os.geteuid()]
    if not own[-1].is_dir():
        return
    cache = SERVICE_CACHE if _is_writable(SERVICE_CACHE) else own[-1] / ".cache"
    os.environ.setdefault("XDG_STATE_HOME", str(own[-1]))
    os.environ.setdefault("XDG_CACHE_HOME", str(cache))


def _may_create(folder: Path) -> bool:
    return _is_writable(nearest_existing(folder))


def _is_writable(folder: str | Path) -> bool:
    return os.access(folder, os.W_OK | os.X_OK)
