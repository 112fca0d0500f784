"""Explains why a user cannot use a file: whose it is, and what to do."""

import os
import shlex
from contextlib import suppress
from pathlib import Path


def denial_advice(path: str | os.PathLike[str]) -> str:
    """Return the owner of what keeps this user from a file, and the remedy; empty if nothing does.

    The obstacle is the file itself, or a folder above it.
    """
    if not hasattr(os, "geteuid"):  # Windows
        return ""
    with suppress(OSError, ValueError):
        file = Path(path).absolute()
        obstacle = next(each for each in (file, *file.parents) if os.path.lexists(each))
        access = os.R_OK | os.W_OK if obstacle == file else os.W_OK | os.X_OK
        if os.access(obstacle, access):
            return ""
        return _advice(obstacle)
    return ""


def why_unreadable(error: OSError) -> str:
    """Return the reason of an error, and for a lack of rights, the file's owner and the remedy."""
    is_denied = isinstance(error, PermissionError) and error.filename
    advice = denial_advice(error.filename) if is_denied else ""
    return f"{error.strerror}; {advice}" if advice else str(error.strerror)


def _advice(obstacle: Path) -> str:
    user = os.geteuid()
    owner = obstacle.stat().st_uid
    quoted = shlex.quote(str(obstacle))
    if owner == user:
        if os.statvfs(obstacle).f_flag & os.ST_RDONLY:
            return ""
        return f"{obstacle} belongs to {_name(owner)}, but is locked: run chmod u+rwX {quoted}"

    problem = f"{obstacle} belongs to {_name(owner)}"
    if owner != 0:
        return f"{problem}: put sudo -u {_name(owner, prefix='#', quoted=True)} before the command"
    # A program that root has run leaves several such files.
    own = [each for each in obstacle.parents if each.stat().st_uid == user]
    sites = [each for each in own if any(each.glob("*.toml"))]
    if not own:
        return f"{problem}: use a place that {_name(user)} can access"
    folder = shlex.quote(str(sites[-1])) if sites else quoted
    return f"{problem}: run sudo chown -R --from=root {_name(user)}: {folder}"


def _name(user: int, *, prefix: str = "", quoted: bool = False) -> str:
    import pwd  # Windows lacks it.

    try:
        name = pwd.getpwuid(user).pw_name
    except KeyError:
        name = f"{prefix}{user}"
    return shlex.quote(name) if quoted else name
