"""The folder of a run: its path and name, and the check that nothing else uses it.

A run never uses existing data, so its results depend on nothing else.
"""

import os
from collections.abc import Mapping
from datetime import datetime
from pathlib import Path

from scenarios.errors import DataFolderError
from tangleway.basics.private_files import FOLDER_MODE
from tangleway.dashboard import state_folder

ATTEMPTS_MAX = 100
"""Maximum number of runs of one scenario that can start in the same second."""


def check_run_folder(folder: Path) -> None:
    """Check that a run can keep its data in a folder, without changing it.

    Raises:
        DataFolderError: The folder is not empty, is a file, or cannot be written.
    """
    if folder.exists() and not folder.is_dir():
        raise DataFolderError(
            f"{folder} is a file, not a folder: name an empty folder, or a new one"
        )
    if folder.is_dir() and any(folder.iterdir()):
        raise DataFolderError(f"{folder} is not empty: name a new folder, or delete this one")
    existing = next(path for path in (folder, *folder.parents) if path.exists())
    if not os.access(existing, os.W_OK | os.X_OK):
        raise DataFolderError(f"{existing} cannot be written: name a folder in another place")


def make_run_folder(folder: Path) -> Path:
    """Create a folder for a run's data and logs, and return its absolute path.

    Raises:
        DataFolderError: The file system refuses it.
    """
    check_run_folder(folder)
    try:
        folder.mkdir(mode=FOLDER_MODE, parents=True, exist_ok=True)
        (folder / "logs").mkdir()
    except OSError as error:
        raise DataFolderError(f"{folder} cannot be created: {error.strerror}") from error
    return folder.absolute()


def fresh_run_folder(story: str, now: datetime, environment: Mapping[str, str]) -> Path:
    """Return an unused path for a run's folder, in the user's state folder.

    Args:
        story: The scenario's name.
        now: Start of the run, which is part of the folder's name.
        environment: The environment variables.

    Raises:
        DataFolderError: All names for this second are in use.
    """
    runs = state_folder(environment) / "runs"
    name = f"{now:%Y%m%d-%H%M%S}-{story}"
    names = (name, *(f"{name}-{attempt}" for attempt in range(2, ATTEMPTS_MAX)))
    for candidate in names:
        if not (runs / candidate).exists():
            return runs / candidate
    raise DataFolderError(
        f"too many runs in {runs} started in the same second: choose another folder with --data"
    )
