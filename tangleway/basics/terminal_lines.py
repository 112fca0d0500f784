"""All output of the command: lines and JSON in which text from others cannot act as control codes.

Each argument is one line. Text from a device, car or file can neither end a line nor start one.
"""

import json
import sys
from collections.abc import Iterable

from tangleway.basics.commands import with_site
from tangleway.basics.encodable_text import encodable, is_unicode
from tangleway.basics.visible_text import visible, visible_json


def say(*lines: str, end: str = "\n") -> None:
    """Print lines on standard output, without delay.

    Args:
        end: What follows the last line.
    """
    print(_shown(lines), end=end, flush=True)


def _shown(lines: Iterable[str]) -> str:
    return "\n".join(visible(with_site(each)) for each in lines)


def say_data(*lines: str) -> None:
    """Print lines unchanged, and give a file or a pipe UTF-8 rather than similar characters."""
    text = "\n".join(map(visible, lines))
    if sys.stdout.isatty() or encodable(text, sys.stdout.encoding or "utf-8") == text:
        print(text, flush=True)
        return

    remark(f"tangleway: the output is UTF-8, because {sys.stdout.encoding} lacks some characters")
    sys.stdout.flush()
    sys.stdout.buffer.write(f"{text}\n".encode())
    sys.stdout.flush()


def remark(*lines: str, end: str = "\n") -> None:
    """Print lines on standard error.

    Args:
        end: What follows the last line.
    """
    text = encodable(_shown(lines), sys.stderr.encoding or "utf-8")
    print(text, end=end, file=sys.stderr, flush=True)


def say_encoded(document: bytes) -> None:
    """Print a JSON document on standard output, at once."""
    print(
        visible_json(document.decode(), only_ascii=not is_unicode(sys.stdout.encoding)), flush=True
    )


def say_json(document: object, *, indent: int | None = None) -> None:
    """Print a document as JSON in ASCII, which every terminal and program accepts.

    Args:
        document: A value that `json` can encode.
        indent: Spaces for each level; None: everything on one line.
    """
    print(json.dumps(document, indent=indent), flush=True)
