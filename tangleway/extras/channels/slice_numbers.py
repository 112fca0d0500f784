"""What a publisher remembers over restarts: its next slice number, and its latest annex."""

from contextlib import suppress
from pathlib import Path

from tangleway.basics.whole_files import write_whole
from tangleway.extras.channels.errors import ChannelError, ChannelStateError


class SliceNumbers:
    """Numbers the segments (groups of messages) of a channel, over all restarts.

    A number is saved before it is used: a publisher that signed two segments with the same number
    would look like one that changes its messages.

    Args:
        path: The file for the next number; None: it is only kept in memory. The latest annex is
            saved beside it, with the suffix `.last`.
        first: The lowest number to use. Pass the current time in µs if the file may be lost or
            restored from a backup: this is higher than all earlier numbers.

    Raises:
        ChannelStateError: The file is invalid.
    """

    def __init__(self, path: Path | None = None, *, first: int = 0) -> None:
        self._path = path
        self._next = first
        if path is not None:
            with suppress(FileNotFoundError):
                self._next = max(first, self._read_next_number(path))

    @property
    def upcoming(self) -> int:
        """The number that `take` returns next."""
        return self._next

    def skip_past(self, number: int) -> None:
        """Use only numbers above one that is known to be used."""
        self._next = max(self._next, number + 1)

    def saved_annex(self) -> bytes:
        """Return the annex that was saved last; nothing if there is none."""
        if self._path is not None:
            with suppress(OSError):
                return self._path.with_suffix(".last").read_bytes()
        return b""

    def save_annex(self, annex: bytes) -> None:
        """Save the latest annex, which the first slice after a restart continues."""
        if self._path is not None:
            with suppress(OSError):  # On a full disk, the next slice cannot begin, and reports why.
                write_whole(self._path.with_suffix(".last"), annex)

    def take(self) -> int:
        """Return the number of a new segment.

        Raises:
            ChannelError: The next number cannot be saved.
        """
        number, self._next = self._next, self._next + 1
        if self._path is not None:
            self._save_next_number(self._path)
        return number

    @staticmethod
    def _read_next_number(path: Path) -> int:
        text = path.read_text("ascii", errors="replace").strip()
        if not (text.isascii() and text.isdigit()):
            raise ChannelStateError(
                f"{path} contains no slice number: write one that is higher than that of any slice"
                " that readers have received"
            )
        return int(text)

    def _save_next_number(self, path: Path) -> None:
        try:
            write_whole(path, f"{self._next}\n".encode("ascii"))
        except OSError as error:
            raise ChannelError(
                f"cannot write {path} ({error.strerror}), so no slice can begin: free some space"
            ) from error
