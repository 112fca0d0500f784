"""Runs a module as `python -m` does, but searches the working folder last instead of first.

A site's folder may hold its owner's driver, and also a `secrets.py` or `token.py`, which must not
replace the standard library's. Forked processes search in the same order, so that a restart
finds the same modules as the first start.

Run it as a script: `python -P launch.py -m MODULE ARGUMENT...`.
"""

import os
import runpy
import sys
from pathlib import Path

FOLDERS_VARIABLE = "_TANGLEWAY_MODULE_FOLDERS"
"""Further folders to search last, such as a scenario's, in the format of `PYTHONPATH`."""


def search_own_folders() -> None:
    """Search the working folder and those of `FOLDERS_VARIABLE`, after all installed modules."""
    folders = [str(Path.cwd()), *os.environ.get(FOLDERS_VARIABLE, "").split(os.pathsep)]
    sys.path += [each for each in folders if each and each not in sys.path]


if __name__ == "__main__":
    del sys.argv[:2]
    search_own_folders()
    runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
