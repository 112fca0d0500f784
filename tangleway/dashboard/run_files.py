"""Files in a run's folder for viewers: its addresses, and its events.

=====================  ============================================================================
``watch.json``         `RunCard`: the addresses of the run's node and broker; only the owner can
                       read it, since a broker's address may contain a password
``happenings.jsonl``   the runner's events as they happen, one per line
``run.recording``      everything that a viewer has received, for a replay after the run
``changes.sock``       the socket at which the runner takes changes, while the scenario runs
``steered.toml``       the scenario with those changes, once there is one
=====================  ============================================================================

The runner writes all of them. Any number of viewers can read them, and need nothing else. The
runner never waits for viewers, and a run continues if the files cannot be written.
"""

import os
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec

if TYPE_CHECKING:
    from tangleway.dashboard.errors import RunFolderError

CARD_FILE = "watch.json"
"""Name of the file with the run's addresses, in the run's folder."""

HAPPENINGS_FILE = "happenings.jsonl"
"""Name of the file with the runner's events, in the run's folder."""

RECORDING_FILE = "run.recording"
"""Name of the file with the recording, in the run's folder."""

CHANGES_SOCKET = "changes.sock"
"""Name of the socket at which the runner takes changes, in the run's folder."""

STEERED_FILE = "steered.toml"
"""Name of the file with the scenario and the changes from its dashboards, in the run's folder."""

CARD_MODE = 0o600
"""Access rights of the card file. Only its owner can read it, because it may contain a broker's
password."""

CARD_SIZE_MAX = 65_536
"""Maximum size of a valid card. [bytes]"""


class RunCard(msgspec.Struct, frozen=True, kw_only=True):
    """The addresses of a run."""

    schema: str = "tangleway.watch/1"
    """Version of this format."""
    story: str
    """The scenario's name."""
    network: str
    """The ledger's network."""
    ledger: str
    """The node's address for requests."""
    publish: str
    """The node's address for events."""
    node_key: str
    """The node's public key, hexadecimal."""
    broker: str
    """The broker's URL."""
    policy_file: str = ""
    """The trust policy, relative to the folder; empty without validators."""
    runner: int
    """The runner's process id: the run lasts as long as this process."""
    began_us: int
    """When the run began. [µs since 1970]"""


def state_folder(environment: Mapping[str, str]) -> Path:
    """Return the folder for program state according to the XDG standard."""
    given = environment.get("XDG_STATE_HOME", "")
    home = Path(given) if Path(given).is_absolute() else Path.home() / ".local" / "state"
    return home / "tangleway"


def write_card(folder: Path, card: RunCard) -> None:
    """Write a run's card atomically."""
    draft = folder / f".{CARD_FILE}.{os.getpid()}"
    descriptor = os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, CARD_MODE)
    with os.fdopen(descriptor, "wb") as file:
        file.write(msgspec.json.format(msgspec.json.encode(card)))
    draft.replace(folder / CARD_FILE)


def read_card(folder: Path) -> RunCard:
    """Return the addresses of a run, from the file in its folder.

    Raises:
        RunFolderError: The file is missing or invalid.
    """
    try:
        with (folder / CARD_FILE).open("rb") as file:
            content = file.read(CARD_SIZE_MAX + 1)
        if len(content) > CARD_SIZE_MAX:
            raise _run_folder_error(f"{folder / CARD_FILE} is too large for a run's card.")
        return msgspec.json.decode(content, type=RunCard)
    except OSError as error:
        raise _run_folder_error(
            f"{folder} is not the folder of a run ({CARD_FILE}: {error.strerror}): name a run's"
            " folder, as `tangleway run SCENARIO` prints it."
        ) from error
    except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
        raise _run_folder_error(
            f"{folder / CARD_FILE} is damaged ({error}): name another run."
        ) from error


def newest_run(runs: Path) -> Path:
    """Return the folder of the latest run.

    Args:
        runs: The folder with all runs.

    Raises:
        RunFolderError: There are no runs.
    """
    cards = [(path.stat().st_mtime_ns, path.parent) for path in runs.glob(f"*/{CARD_FILE}")]
    if not cards:
        raise _run_folder_error(
            f"There is no run in {runs}: start one with `tangleway run SCENARIO`, or name a run's"
            " folder with --run."
        )
    return max(cards)[1]


def _run_folder_error(sentence: str) -> "RunFolderError":
    """Return a `RunFolderError`; its module is slow to import, so this is done only here."""
    from tangleway.dashboard.errors import RunFolderError

    return RunFolderError(sentence)
