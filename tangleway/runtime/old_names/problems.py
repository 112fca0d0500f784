"""`Runtime.problems`, the table of sentences in which custom code raises its alerts."""

from collections.abc import Iterator, Mapping, MutableMapping

from tangleway.alerts.faults import Faults
from tangleway.alerts.problem import quoted


class ProblemSentences(MutableMapping[str, str]):
    """A process's faults as one sentence for each part. An empty text means no problem."""

    def __init__(self, faults: Faults) -> None:
        self._faults = faults
        self._cleared: dict[str, str] = {}
        self.end = faults.end

    def add(self, about: str, problem: str) -> None:
        """Raise an alert beside those that a part already has."""
        self._faults.add(about, quoted(problem) if problem else None)

    def copy(self) -> dict[str, str]:
        """Return the present sentences."""
        return self._cleared | dict(self._faults)

    def __or__(self, other: Mapping[str, str]) -> dict[str, str]:
        return self.copy() | dict(other)

    def __ror__(self, other: Mapping[str, str]) -> dict[str, str]:
        return dict(other) | self.copy()

    def __setitem__(self, about: str, problem: str) -> None:
        self._cleared[about] = ""
        self._faults.replace(about)
        self.add(about, problem)

    def __delitem__(self, about: str) -> None:
        self._cleared.pop(about, None)
        self._faults.replace(about)

    def __getitem__(self, about: str) -> str:
        return self.copy()[about]

    def __iter__(self) -> Iterator[str]:
        return iter(self.copy())

    def __len__(self) -> int:
        return len(self.copy())
