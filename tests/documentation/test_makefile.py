"""The Makefile explains an unsuitable Python before it installs anything."""

import os
import shutil
import subprocess
import sys

from tests.support.project import ROOT


def make_with_32_bits(folder, *words):
    shutil.copy(ROOT / "Makefile", folder)
    (folder / "sitecustomize.py").write_text("import sys; sys.maxsize = 2**31 - 1")
    python = folder / "python32"
    python.write_text(f'#!/bin/sh\nPYTHONPATH="{folder}" exec "{sys.executable}" -B "$@"\n')
    python.chmod(0o755)
    command = ["make", f"PYTHON={python}", *words]
    options = {"cwd": folder, "env": {"PATH": os.defpath}, "text": True}
    return subprocess.run(command, capture_output=True, check=False, **options)


def test_32_bit_python_is_named_before_anything_is_installed(tmp_path):
    done = make_with_32_bits(tmp_path, "demo")

    assert done.returncode
    assert "needs a 64-bit system" in done.stderr
    assert "make ALLOW_32_BIT=1 demo" in done.stderr
    assert not list(tmp_path.glob(".*"))


def test_32_bit_python_can_be_allowed(tmp_path):
    assert make_with_32_bits(tmp_path, "ALLOW_32_BIT=1", "python").returncode == 0
