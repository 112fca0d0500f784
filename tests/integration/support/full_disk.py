"""A disk that fills up."""

import contextlib
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.project import ROOT

PRIVILEGED_USER = 4_711
"""The user for whom `on_own_ext4` keeps the share that is usually root's."""

FILLER = """
import contextlib, os, sys
os.setuid(int(sys.argv[1]))
for size in (1 << 27, 1 << 20, 1 << 12):
    with contextlib.suppress(OSError):
        while True:
            os.posix_fallocate(1, os.fstat(1).st_size, size)
"""


def fill(disk: Path) -> None:
    """Use up all free space, as another program might."""
    with (disk / "other").open("ab", buffering=0) as file, contextlib.suppress(OSError):
        while True:
            file.write(bytes(4_096))


def fill_roots_share(disk: Path) -> None:
    """Use up a disk of `on_own_ext4` to its last block, as a system log does."""
    with (disk / "other").open("ab") as file:
        command = [sys.executable, "-I", "-c", FILLER, str(PRIVILEGED_USER)]
        subprocess.run(command, stdout=file, check=True)


def on_own_ext4(folder: Path, module: str, *arguments: str) -> None:
    """Run a module with the path of a new ext4 disk, on which it lacks root's privilege."""
    if os.geteuid() or not all(map(shutil.which, ("unshare", "setpriv", "mkfs.ext4"))):
        pytest.skip("only root can mount an image of an ext4 disk")
    image, disk = folder / "image", folder / "disk"
    disk.mkdir()
    subprocess.run(["mkfs.ext4", "-q", image, "800M"], check=True, capture_output=True)
    mount = f'mount -o loop,resuid={PRIVILEGED_USER},resgid={PRIVILEGED_USER} "$0" "$1"'
    mounted = ["unshare", "-m", "sh", "-c", f'{mount} && shift && exec "$@"', image, disk]
    try:
        if subprocess.run([*mounted, "true"], check=False).returncode:
            pytest.skip("this machine cannot mount an image of a disk")
        ordinary = ["setpriv", "--bounding-set=-sys_resource", "--inh-caps=-sys_resource"]
        program = [*mounted, *ordinary, sys.executable, "-m", module, disk, *arguments]
        done = subprocess.run(program, cwd=ROOT, capture_output=True, text=True, check=False)
    finally:
        image.unlink()
    assert done.returncode == 0, done.stderr
