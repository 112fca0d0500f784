"""Lets a command load the modules of its user, such as a driver."""

import sys
from pathlib import Path


def find_modules_here() -> None:
    """Let settings refer to Python modules in the current folder, as `python -m` does."""
    folder = str(Path.cwd())
    if folder not in sys.path:
        sys.path.append(folder)
