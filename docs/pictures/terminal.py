"""Runs `tangleway` in a pseudo terminal, and saves pictures of terminals."""

import os
import pty
import re
import subprocess
import termios
from contextlib import suppress
from pathlib import Path

FOLDER = Path(__file__).parent

FONT_FACE = re.compile(r"@font-face \{.*?\}", re.DOTALL)
"""The part of Rich's SVG that loads a font from the internet."""

FONT = "DejaVu Sans Mono, Menlo, Consolas, monospace"
"""Fonts that contain all characters needed and are installed on most computers."""


def save_svg(name: str, picture: str) -> None:
    """Write a picture of a terminal beside this file; it needs no font from elsewhere."""
    picture = FONT_FACE.sub("", picture).replace("Fira Code, monospace", "Fira Code")
    (FOLDER / name).write_text(picture.replace("Fira Code", FONT), "utf-8")


def shown_by(*arguments: str, columns: int, rows: int, **variables: str) -> str:
    """Run a command of `tangleway` to its end, and return what it has written to its terminal."""
    screen, line = pty.openpty()
    termios.tcsetwinsize(line, (rows, columns))
    terminal = {
        "TERM": "xterm-256color",
        "COLORTERM": "truecolor",
        "COLUMNS": str(columns),
        "LINES": str(rows),
    }
    command = ["tangleway", *arguments]
    shown = b""
    with subprocess.Popen(
        command,
        stdin=line,
        stdout=line,
        stderr=subprocess.DEVNULL,
        env=os.environ | terminal | variables,
    ) as process:
        os.close(line)
        with suppress(OSError):  # Linux reports the end of the output this way.
            while part := os.read(screen, 65_536):
                shown += part
    os.close(screen)
    if process.returncode:
        raise subprocess.CalledProcessError(process.returncode, command, shown)
    return shown.decode().replace("\r", "")
