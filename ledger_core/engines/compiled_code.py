"""The cache for compiled code, so that only the first process on a machine compiles.

Numba saves compiled functions as pickles, and anybody who can write a pickle can run code in the
process that loads it. So the folder is private to the user, below ``$XDG_CACHE_HOME/tangleway``
(usually ``~/.cache/tangleway``), and is not used at all if others could write to it.

Numba detects changes in a function's own file, but not in files that the function uses, and finds
compiled code only if its source was neither moved nor installed again. So the folder's name is a
digest of all sources with their place and time, the versions and the processor's features: if one
of them changes, there is a new folder.

Numba's files have no checksum, and damaged machine code kills the process that runs it. So the
compiler records each file's digest, and a cache is used only if all its files match.

This is the only module of `ledger_core` that uses files, processes or the clock.
"""

import hashlib
import json
import os
import platform
import shutil
import signal
import stat
import subprocess
import sys
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from importlib import metadata, resources
from importlib.resources.abc import Traversable
from pathlib import Path
from typing import Any

from ledger_core.engine_choice import use_engine, use_judging
from ledger_core.errors import EngineError, EngineMissingError

PRIVATE = 0o700
"""File mode of folders with compiled code: only the user has access."""

NICENESS = 10
"""The niceness (low priority) of the compiling process: it works for 15 s, and nobody waits for
it."""

WATCH = "--watch"
"""The argument that makes the compiling process end when its standard input is closed."""

FORGOTTEN_AFTER_S = 30 * 86_400.0
"""How long unused compiled code of other versions is kept. [s]"""

CONSTANTS = (
    "amounts",
    "engines/generated_code",
    "engines/key_index",
    "engines/processor",
    "engines/sha2_constants",
    "engines/tables",
    "limits",
    "record_form",
    "records",
    "units",
    "verdicts",
)
"""Modules of `ledger_core` whose constants and formats are part of compiled code."""

_VARIABLES = ("NUMBA_BOUNDSCHECK", "NUMBA_CPU_NAME", "NUMBA_CPU_FEATURES", "TANGLEWAY_LANES")
"""Environment variables that change the compiled code."""

_PACKAGES = ("numba", "llvmlite", "numpy")

_PROCESSOR_FILE = Path("/proc/cpuinfo")

_PROCESSOR_FIELDS = (b"model", b"flags", b"CPU implementer", b"CPU part", b"Features")
"""The lines of that file that identify a processor: two on x86, and three on ARM."""

_DONE = "compiled"
"""Name of a file. It exists if the folder contains all compiled code."""

_DIGESTS = "digests.json"
"""Name of the file that has the SHA-256 digest of each compiled file, by its relative path."""


def find_folder(base: Path | None = None) -> Path:
    """Return the private folder for compiled code of this version; create it if necessary.

    Args:
        base: The user's cache folder; None to find it.

    Raises:
        EngineMissingError: Numba is not installed.
        EngineError: The folder cannot be created, or others could write to it.
    """
    parent = (base or _cache_home()) / "tangleway" / "lanes"
    folder = parent / _dependency_digest()
    if os.name != "posix":
        raise EngineError("Compiled code cannot be cached on this system: use Linux for speed.")
    try:
        for path in (*reversed(folder.parents), folder):
            path.mkdir(mode=PRIVATE, exist_ok=True)
        _check_private(folder.resolve())
        with suppress(OSError):  # A complete cache also works if it is read-only.
            _delete_unused_versions(folder)
    except OSError as error:
        raise EngineError(
            f"{folder} cannot be created for compiled code ({error.strerror}): point "
            "XDG_CACHE_HOME to a folder of your own, or choose the engine 'sodium'."
        ) from error
    return folder


def is_compiled(folder: Path) -> bool:
    """Return whether a folder contains all compiled code, undamaged."""
    if not (folder / _DONE).exists() or (recorded := _recorded_digests(folder)) is None:
        return False
    return all(_digest_of(folder / name) == digest for name, digest in recorded.items())


def name_to_numba(folder: Path) -> None:
    """Set Numba's cache folder; call this before the vector engine is imported."""
    from numba.core import config

    settings: Any = config
    settings.CACHE_DIR = str(folder)


@contextmanager
def using_cache(folder: Path) -> Iterator[None]:
    """Use a cache for the kernels that a `with` block imports, but not for a program's own."""
    from numba.core import config

    settings: Any = config
    before = settings.CACHE_DIR
    name_to_numba(folder)
    try:
        yield
    finally:
        settings.CACHE_DIR = before


def start_compiler(*, is_watched: bool) -> subprocess.Popen[bytes]:
    """Start a process that fills the cache.

    Args:
        is_watched: Whether it ends with its standard input, and reports errors through a pipe.
            Otherwise it is silent, and outlives the caller.
    """
    stream = subprocess.PIPE if is_watched else subprocess.DEVNULL
    # It must compile the caller's copy of this package, not one in the current folder.
    return subprocess.Popen(  # noqa: S603 (this Python, and this module)
        [sys.executable, "-P", "-m", __name__, *([WATCH] if is_watched else [])],
        env=os.environ | {"PYTHONPATH": os.pathsep.join(map(str, sys.path))},
        stdin=stream,
        stdout=subprocess.DEVNULL,
        stderr=stream,
        start_new_session=not is_watched,
    )


class BackgroundCompiler:
    """Fills the cache if necessary, in a process that may outlive this one.

    Raises:
        EngineError: Numba is missing, or there is no safe folder for the cache.
    """

    def __init__(self) -> None:
        self.folder = find_folder()
        self._waiting = threading.Thread()
        # A frozen program's `sys.executable` would start that program again.
        if not is_compiled(self.folder) and not hasattr(sys, "frozen"):
            process = start_compiler(is_watched=False)
            self._waiting = threading.Thread(target=process.wait, name="compiler", daemon=True)
            self._waiting.start()

    def is_ready(self) -> bool:
        """Return whether the cache is complete.

        Raises:
            EngineError: The compiler has ended without completing it.
        """
        has_ended = not self._waiting.is_alive()
        is_complete = is_compiled(self.folder)
        if has_ended and not is_complete:
            raise EngineError(
                f"The faster engines could not be compiled: run `python -m {__name__}` to see why."
            )
        return is_complete


def compile_everything(folder: Path) -> None:
    """Compile all kernels into a folder. If another process is already doing so, wait for it.

    Raises:
        EngineError: The kernels cannot run on this machine, or fail their self-test.
    """
    import fcntl  # Windows lacks it.

    with (folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not is_compiled(folder):
            _delete_unverified_files(folder)
            name_to_numba(folder)
            use_judging("kernels")
            _record_digests(folder)  # If the compiler is stopped, the next one continues here.
            with suppress(EngineError):  # the same error is raised again when the engine is loaded
                use_engine("lanes")
            _record_digests(folder)
            (folder / _DONE).touch()


def _compiled_files(folder: Path) -> dict[str, Path]:
    """Return Numba's indexes and machine code, by their relative paths."""
    return {str(file.relative_to(folder)): file for file in folder.glob("*/*.nb[ic]")}


def _digest_of(file: Path) -> str:
    """Return a file's digest; empty if it cannot be read."""
    try:
        return hashlib.sha256(file.read_bytes()).hexdigest()
    except OSError:
        return ""


def _record_digests(folder: Path) -> None:
    digests = {name: _digest_of(file) for name, file in _compiled_files(folder).items()}
    (folder / _DIGESTS).write_text(json.dumps(digests), encoding="utf-8")


def _recorded_digests(folder: Path) -> dict[str, str] | None:
    """Return the digests that the compiler has recorded; None if they are missing or damaged."""
    try:
        return dict(json.loads((folder / _DIGESTS).read_bytes()))
    except (OSError, TypeError, ValueError):
        return None


def _delete_unverified_files(folder: Path) -> None:
    """Delete the files that do not match a recorded digest, so that Numba compiles them again."""
    (folder / _DONE).unlink(missing_ok=True)
    recorded = _recorded_digests(folder) or {}
    for name, file in _compiled_files(folder).items():
        if _digest_of(file) != recorded.get(name):
            file.unlink(missing_ok=True)


def main(arguments: Sequence[str] = ()) -> int:
    """Compile in a separate process with low priority; return its exit code.

    Args:
        arguments: With `WATCH`, the process ends when its standard input is closed, so that it does
            not outlive its caller.
    """
    if WATCH in arguments:
        threading.Thread(target=_end_with_input, daemon=True).start()
    os.nice(NICENESS)
    os.umask(0o077)
    try:
        compile_everything(find_folder())
    except EngineError as error:
        sys.stderr.write(f"{error}\n")
        return error.exit_code
    return 0


def _end_with_input() -> None:
    while os.read(0, 1):  # not sys.stdin: when the process ends, nothing may wait for its lock
        continue
    os._exit(128 + signal.SIGTERM)


def _cache_home() -> Path:
    named = os.environ.get("XDG_CACHE_HOME", "")
    return Path(named) if Path(named).is_absolute() else Path.home() / ".cache"


def _dependency_digest() -> str:
    """Return a digest of everything that compiled code depends on."""
    digest = hashlib.sha256(_describe_processor())
    digest.update(sys.version.encode())
    for name in _VARIABLES:
        digest.update(f" {os.environ.get(name, '')}".encode())
    for package in _PACKAGES:
        try:
            digest.update(f"{package} {metadata.version(package)} ".encode())
        except metadata.PackageNotFoundError as error:
            raise EngineMissingError(f"{package} is not installed") from error
    digest.update(str(resources.files("ledger_core")).encode())
    for source in _sources():
        digest.update(source.name.encode() + b"\0" + source.read_bytes())
        if isinstance(source, Path):
            digest.update(str(source.stat().st_mtime_ns).encode())
    return digest.hexdigest()[:32]


def _sources() -> Iterator[Traversable]:
    """Yield all source files that affect the compiled code."""
    for package in ("ledger_core.engines.lanes", "ledger_core.engines.kernels"):
        for source in sorted(resources.files(package).iterdir(), key=lambda source: source.name):
            if source.name.endswith(".py"):
                yield source
    for name in CONSTANTS:
        for file in (f"{name}.py", f"{name}/__init__.py"):
            source = resources.files("ledger_core") / file
            if source.is_file():
                yield source


def _describe_processor() -> bytes:
    """Return the processor's architecture, and on Linux also its model and features."""
    facts = {platform.machine().encode()}
    with suppress(OSError):
        lines = _PROCESSOR_FILE.read_bytes().splitlines()
        facts.update(line for line in lines if line.startswith(_PROCESSOR_FIELDS))
    return b"".join(sorted(facts))


def _check_private(folder: Path) -> None:
    """Raise an error if others can write to a folder, or replace it."""
    trusted_users = {0, os.geteuid()}
    for path in (folder, *folder.parents):
        facts = path.lstat()
        writable = facts.st_mode & (stat.S_IWGRP | stat.S_IWOTH)
        if writable == stat.S_IWGRP and path != folder and _is_own_group(facts.st_gid):
            writable = 0
        is_open = bool(writable) and (path == folder or not facts.st_mode & stat.S_ISVTX)
        is_foreign = facts.st_uid not in trusted_users or (
            path == folder and facts.st_uid != os.geteuid()
        )
        if is_open or is_foreign:
            raise EngineError(
                f"The folder {folder} for compiled code is not safe, because other users can"
                f" write to {path}: point XDG_CACHE_HOME to a folder of your own, or choose the"
                " engine 'sodium'."
            )


def _is_own_group(group_id: int) -> bool:
    """Return whether a group is the user's private one; on Ubuntu, it may write to `~/.cache`."""
    import grp  # Windows lacks both.
    import pwd

    try:
        user = pwd.getpwuid(os.geteuid())
        group = grp.getgrgid(group_id)
    except KeyError:
        return False
    return user.pw_gid == group_id != 0 and {group.gr_name, *group.gr_mem} == {user.pw_name}


def _delete_unused_versions(folder: Path) -> None:
    """Delete old compiled code of other versions."""
    forgotten_before = time.time() - FORGOTTEN_AFTER_S
    os.utime(folder)
    for other in folder.parent.iterdir():
        if other != folder and other.lstat().st_mtime < forgotten_before:
            shutil.rmtree(other, ignore_errors=True)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
