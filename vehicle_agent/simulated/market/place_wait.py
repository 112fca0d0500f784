"""Measures how long a car waits for a place, without the time for searching and negotiating."""

from collections.abc import Collection, Mapping

from tangleway.negotiation.messages import ReasonDetail


class PlaceWait:
    """The time from the first round of requests for one need to the last. [simulated s]

    A further round need not mean that the car had to wait: a free place may have been on offer to
    another car, or its seller may have been too far away to be asked first.
    """

    def __init__(self) -> None:
        self.from_s: float | None = None
        self.until_s = 0.0
        self.is_certain = False
        """Whether refusals show that no place was free for the car."""
        self._refusing: set[str] = set()

    def extend(self, now_s: float) -> None:
        """Record that the car has no agreement yet."""
        self.from_s = now_s if self.from_s is None else self.from_s
        self.until_s = now_s

    def record_failure(
        self, asked: Collection[str], refusals: Mapping[str, ReasonDetail | None]
    ) -> None:
        """Record a round without an agreement; sellers are given by their names."""
        self.is_certain |= self._refusing.issuperset(asked)
        self._refusing.update(
            name for name, detail in refusals.items() if detail is not ReasonDetail.OTHERS_FIRST
        )

    def record_agreement(self, seller: str) -> None:
        self.is_certain |= seller in self._refusing

    def report(self) -> list[dict[str, object]]:
        """Return the wait as telemetry; nothing if the first round was the last."""
        if self.from_s is None or self.from_s == self.until_s:
            return []
        return [{"from_s": self.from_s, "until_s": self.until_s, "is_certain": self.is_certain}]
