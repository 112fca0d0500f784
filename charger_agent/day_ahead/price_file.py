"""Day-ahead prices from a file, which the owner renews each day."""

from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial
from pathlib import Path

from structlog.typing import FilteringBoundLogger

from charger_agent.day_ahead.known_prices import KnownPrices
from charger_agent.day_ahead.reading import PriceDelivery, PriceReader
from ledger_core import InputError
from tangleway.basics.user_files import SERIES_BYTES_MAX, read_file
from tangleway.capacity import QuarterClock
from tangleway.table_readers import WORKBOOKS

READ_AT_ONCE_MAX = 1 << 18
"""Maximum size of a file that is read at once: this takes milliseconds, and is enough for a table
with the prices of several months. Larger files and workbooks are read in the background, except at
the start. [bytes]"""


class PriceFile(KnownPrices):
    """The prices in a table or JSON file, as for `tangleway sessions replay`."""

    advice = "renew the file"

    def __init__(
        self,
        path: Path,
        quarters: QuarterClock,
        log: FilteringBoundLogger,
        *,
        reader: PriceReader | None = None,
    ) -> None:
        super().__init__(path.name, quarters, log, reader=reader or PriceReader())
        self._path = path
        self._stamp: tuple[int, int, int] | None = None
        self._executor = ThreadPoolExecutor(1, thread_name_prefix="energy prices")
        self._reading: Future[PriceDelivery] | None = None
        self._update(at_once=True)
        self.start_with({})

    def refresh(self) -> int:
        """Read the file if it has changed, and return the number of the latest version."""
        self._update(at_once=False)
        return super().refresh()

    def _update(self, *, at_once: bool) -> None:
        try:
            if (delivery := self._new_content(at_once=at_once)) is not None:
                self._add(delivery)
                self._set_problem("")
        except InputError as error:
            self._set_problem(str(error))
        except OSError as error:
            self._stamp = None  # It may become readable without being changed.
            why = error.strerror or str(error)
            self._set_problem(why[:1].lower() + why[1:])

    def _new_content(self, *, at_once: bool) -> PriceDelivery | None:
        """Return the file's prices; None if it is unchanged, or is still being read."""
        if self._reading is None:
            status = self._path.stat()
            if (stamp := (status.st_ino, status.st_mtime_ns, status.st_size)) == self._stamp:
                return None
            content = read_file(self._path, SERIES_BYTES_MAX)
            self._stamp = stamp
            read = partial(self._reader.read, content, name=self._name, now=self._now())
            if at_once or (len(content) <= READ_AT_ONCE_MAX and not content.startswith(WORKBOOKS)):
                return read()
            self._reading = self._executor.submit(read)

        if not self._reading.done():
            return None
        reading, self._reading = self._reading, None
        return reading.result()
