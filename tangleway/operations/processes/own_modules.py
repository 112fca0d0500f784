"""Lets a command load the modules of its user, such as a driver."""

import sys
from pathlib import Path

from tangleway.basics.capabilities import has_roots_file_rights


def find_modules_here() -> None:
    """Let settings refer to Python modules in the current folder, as `python -m` does."""
    folder = str(Path.cwd())
    # With root's rights, a library's optional import could otherwise run a file of this folder.
    if folder not in sys.path and not has_roots_file_rights():
        sys.path.append(folder)
