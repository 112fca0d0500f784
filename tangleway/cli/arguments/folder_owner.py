"""Finds the folder on which a command line works, and the user to whom it belongs.

This happens before the command runs, so it only looks at names and owners, and loads no code.
"""

import json
import os
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from tangleway import settings
from tangleway.basics.agent_programs import AGENT_PROGRAMS
from tangleway.basics.user_files import DOCUMENT_BYTES_MAX, SETTINGS_BYTES_MAX, read_file

PROGRAMS = frozenset({"node", "validator", *AGENT_PROGRAMS})

GROUPS = frozenset({"site", "gate", "kiosk", "key", "ledger", "receipt", "sessions", "config"})

VERBS = PROGRAMS | GROUPS | {"backup", "restore", "doctor", "status", "dashboard", "watch"}
"""The commands that work on the folder of a site, a network, a program or a backup."""

MANIFEST = "backup.json"

MARKS = frozenset(
    {"site.toml", "invitation.toml", "agents.toml", "journal.db", "log.sqlite", MANIFEST}
    | {f"{verb}.toml" for verb in (*PROGRAMS, "kiosk") if verb != "vehicle"}
)
"""A folder with one of these files is Tangleway's."""

USUAL_DATA = ("data", "node/data", "journal.db", "kiosk-data")

OUTPUTS = frozenset(
    {"-o", "--output", "--out", "--to", "--folder", "--qr", "--print", "--record", "--report"}
)
"""The options that name what a command writes."""

INPUTS = frozenset(
    {"--join", "--policy", "--treasury", "--new-key", "--password-file", "--settings", "--genesis"}
    | {"--from", "--newer", "--from-card", "--replay", "--prices", "--records", "--run"}
)
"""The options that name a further file to read, which may belong to anybody."""

CREATING = {("site", "new"), ("ledger", "new"), ("key", "new"), ("key", "password")}
"""The commands whose first argument is a new file or folder."""

IMPORTING = {("ledger", "restore"), ("ledger", "import")}
"""The commands that write a ledger into `--data`."""


@dataclass(frozen=True, kw_only=True)
class CommandPaths:
    """The words of a command line that may be paths, as absolute paths."""

    verbs: tuple[str, ...]
    subjects: list[Path]
    inputs: list[Path]
    outputs: list[Path]

    @classmethod
    def of(cls, arguments: Sequence[str]) -> "CommandPaths":
        count = 2 if arguments[0] in GROUPS else 1
        paths = cls(verbs=tuple(arguments[:count]), subjects=[], inputs=[], outputs=[])
        option = ""
        for word in arguments[count:]:
            value = word
            if word.startswith("--"):
                option, _, value = word.partition("=")
            elif word.startswith("-") and word != "-":
                option = word[:2]
                value = word[2:]
            if not value:
                continue
            with suppress(OSError, ValueError):  # The working folder may have been deleted.
                if value != "-" and not value.startswith(("/dev/std", "/dev/fd/", "/dev/null")):
                    paths._add(Path(os.path.realpath(value)), option)
            option = ""
        if paths.verbs == ("restore",) and paths.subjects and not paths.outputs:
            paths.outputs.extend(_root_of(paths.subjects[0]))
        return paths

    def _add(self, path: Path, option: str) -> None:
        fills_data = self.verbs in IMPORTING or self.verbs[0] in PROGRAMS
        if option in OUTPUTS or (option == "--data" and fills_data):
            self.outputs.append(path)
        elif option == "--config" and self.verbs[0] == "ledger":  # It names the ledger to change.
            self.subjects.insert(0, path)
        elif option in INPUTS:
            self.inputs.append(path)
        else:
            self.subjects.append(path)


def owned_place(paths: CommandPaths) -> Path | None:
    """Return the file or folder whose owner should run a command; None if there is none."""
    with suppress(OSError, ValueError):
        existing = [each for each in paths.subjects if os.path.lexists(each)]
        if paths.verbs in {("backup",), ("ledger", "backup")}:
            return _place_of_backup(existing or [Path.cwd()], paths.outputs)
        if paths.verbs in {("restore",), *IMPORTING} and paths.outputs:
            # Restored files belong to the owner of the target, or else to that of the backup.
            folder = nearest_existing(paths.outputs[-1])
            sources = [] if folder.stat().st_uid else existing
            return _place_around(folder) or next(iter(sources), folder)
        if paths.verbs[0] in PROGRAMS and paths.outputs:
            folder = nearest_existing(paths.outputs[-1])
            if not _is_shared(folder):
                return folder
        if paths.verbs in CREATING:
            new = (paths.outputs or paths.subjects or [Path.cwd()])[0]
            return _place_around(nearest_existing(new))
        if paths.verbs == ("vehicle",):  # A real car's data is in the home folder of its user.
            existing = [each for each in existing if each.with_name("journal.db").exists()]
        for path in existing:
            if place := _place_of(path):
                return place
        may_create = paths.verbs[0] in {"ledger", *PROGRAMS}
        return _place_around(Path.cwd()) if may_create else _place_of(Path.cwd())
    return None


def nearest_existing(path: Path) -> Path:
    """Return a path, or else the innermost of its folders that exists."""
    return next(each for each in (path, *path.parents) if os.path.lexists(each))


def _place_of_backup(sources: list[Path], outputs: list[Path]) -> Path | None:
    """An existing backup stays its owner's. A new one belongs to the owner of all that it has."""
    if outputs and (marks := _marks_in(outputs[-1])):
        return marks[0]
    places = [_place_of(each) or _shared_place(each) or each for each in sources]
    return places[0] if len({each.stat().st_uid for each in places}) == 1 else None


def _root_of(backup: Path) -> Iterator[Path]:
    """Yield the folder from which a backup was made, unless the backup is damaged."""
    with suppress(OSError, ValueError, LookupError, TypeError, RecursionError):
        manifest = json.loads(read_file(backup / MANIFEST, DOCUMENT_BYTES_MAX))
        yield Path(manifest["root"]).absolute()


def _place_around(folder: Path) -> Path | None:
    return _place_of(folder) or _shared_place(folder)


def _place_of(path: Path) -> Path | None:
    """Return the data of the program in whose folder a path lies, or else that folder."""
    if path.suffix == ".toml" and path.is_file():
        return _data_of(path.parent, [path])
    for folder in (path, *path.parents):
        if _is_shared(folder):
            break
        if marks := _marks_in(folder):
            return _data_of(folder, [each for each in marks if each.suffix == ".toml"])
    return None


def _shared_place(folder: Path) -> Path | None:
    """Return a folder such as `/var/lib/tangleway`, if all programs in it have the same owner."""
    if not folder.is_dir() or _is_shared(folder):
        return None
    inner = [_place_of(each) for each in folder.iterdir() if _marks_in(each)]
    owners = {each.stat().st_uid for each in inner if each}
    return folder if owners == {folder.stat().st_uid} else None


def _is_shared(folder: Path) -> bool:
    """Return whether everybody can create files in a folder of root's, as in `/tmp`."""
    status = folder.stat()
    return status.st_uid == 0 and folder.is_dir() and bool(status.st_mode & 0o002)


def _marks_in(folder: Path) -> list[Path]:
    return [folder / name for name in sorted(MARKS) if os.path.lexists(folder / name)]


def _data_of(folder: Path, files: list[Path]) -> Path:
    """Return a program's data. Its owner counts, because that is the user who has run it so far."""
    for source, data in _data_places(folder, files):
        with suppress(OSError, ValueError):
            # A user's link or setting must not keep root from switching.
            is_claimed = data.stat().st_uid == 0 and source.lstat().st_uid != 0
            if not is_claimed:
                return data
    return folder


def _data_places(folder: Path, files: list[Path]) -> Iterator[tuple[Path, Path]]:
    """Yield the places that may have a program's data, each after the file that leads there."""
    for file in filter(Path.is_file, files):
        note = file.with_name(f"{file.name}.data")
        with suppress(OSError, ValueError):
            if note.is_file():
                noted = read_file(note, SETTINGS_BYTES_MAX).decode()
                yield note, folder / noted.removesuffix("\n")
        with suppress(settings.SettingsError, ValueError):
            table = settings.read_table(file)
            for key in ("data", "journal"):
                if isinstance(table.get(key), str):
                    data = folder / table[key]
                    yield (data if data.parent == folder else file), data
    for name in USUAL_DATA:
        yield folder / name, folder / name
