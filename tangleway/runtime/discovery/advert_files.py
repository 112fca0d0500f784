"""The adverts of a site's sellers as files, so that its kiosk finds them without a broker.

`site run` names a folder to its parts. A file has the seller's process id and the advert's topic in
its first line, and then the signed advert. It is no stored data.
"""

import os
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from tangleway.runtime.links import Address, TopicKind

VARIABLE = "ADVERTS_FOR_TANGLEWAY"
"""The variable with the folder. The usual prefix would make it a setting."""

READ_INTERVAL_S = 0.5
"""Interval at which a kiosk reads the files. [s]"""


def site_advert_folder() -> Path | None:
    """Return the folder, if `site run` has started this process."""
    return Path(os.environ[VARIABLE]) if VARIABLE in os.environ else None


def write_advert(folder: Path, address: Address, payload: bytes) -> None:
    """Replace a seller's file if the disk allows it; an empty payload deletes it."""
    file = folder / f"{address.role}.advert"
    with suppress(OSError):
        if payload:
            draft = file.with_suffix(".draft")
            head = f"{os.getpid()} {address.topic(TopicKind.ADVERT)}\n"
            draft.write_bytes(head.encode() + payload)
            draft.replace(file)
        else:
            file.unlink()


def read_adverts(folder: Path) -> Iterator[tuple[str, bytes]]:
    """Yield the topic and the payload of each seller whose process still runs."""
    for file in folder.glob("*.advert"):
        with suppress(OSError, ValueError, OverflowError):  # A power cut may have torn it.
            head, _, payload = file.read_bytes().partition(b"\n")
            process, topic = head.decode().split(" ")
            os.kill(int(process), 0)
            yield topic, payload
