"""Packs the cases of a sweep. A large table is pickled once, and sent to each process once."""

import uuid
from collections import defaultdict
from collections.abc import Hashable

from tangleway.scripting.copying import CommonCopy, Copy, copy_of
from tangleway.scripting.sweeps.case import (
    CasePart,
    PackedCase,
    Study,
    copying_errors,
    process_name,
)
from tangleway.scripting.sweeps.grid import Grid

KEPT_BYTES_MIN = 50_000
"""A smaller pickle is made and sent again for each case."""

KEPT_BYTES_MAX = 500_000_000
"""The most that a process keeps of the pickles of arguments."""

_PLAIN = frozenset({bool, float, int, str, type(None)})

_STUDY = 0
"""The number of the part with the study."""


class CasePacker:
    """Packs cases, and remembers which receivers have which parts.

    Raises:
        InputError: The study cannot be copied.
    """

    def __init__(self, study: Study, grid: Grid) -> None:
        self._grid = grid
        self._sweep_id = uuid.uuid4().hex
        with copying_errors():
            self._study = CommonCopy(study)
        self._kept: dict[Hashable, tuple[int, Copy]] = {}
        self._kept_bytes = 0
        self._received = defaultdict[Hashable, set[int | None]](set)
        self.has_generator = self._study.copy.has_generator
        """Whether a random generator was copied into the cases."""

    def packed(self, number: int, *, receiver: Hashable = None) -> PackedCase:
        """Return a case without the parts that its receiver has; all parts for None."""
        arguments = self._grid[number].arguments
        objects = {name: each for name, each in arguments.items() if type(each) not in _PLAIN}
        study = self._study.copy
        part, copy = self._copy_of(objects)
        self.has_generator |= copy.has_generator

        received = self._received.get(receiver, ())
        copies = ((_STUDY if len(study.data) >= KEPT_BYTES_MIN else None, study), (part, copy))
        return PackedCase(
            tuple(CasePart(key, b"" if key in received else each.data) for key, each in copies),
            plain_arguments=arguments | dict.fromkeys(objects),
            names=study.names | copy.names,
            sweep_id=self._sweep_id,
            caller=process_name(),
        )

    def record_receipt(self, case: PackedCase, receiver: Hashable) -> None:
        """Record that a process has run a case, and so has kept its parts."""
        self._received[receiver] |= {part.number for part in case.parts} - {None}

    def _copy_of(self, objects: dict[str, object]) -> tuple[int | None, Copy]:
        ids = tuple((name, id(each)) for name, each in objects.items())  # The grid keeps them.
        if ids in self._kept:
            return self._kept[ids]
        with copying_errors():
            copy = self._study.sequel(objects) if objects else copy_of({})
        if not KEPT_BYTES_MIN <= len(copy.data) <= KEPT_BYTES_MAX - self._kept_bytes:
            return None, copy
        self._kept_bytes += len(copy.data)
        self._kept[ids] = _STUDY + 1 + len(self._kept), copy
        return self._kept[ids]
