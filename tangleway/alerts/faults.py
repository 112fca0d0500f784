"""The problems of a program's parts."""

from collections.abc import Iterator, Mapping
from typing import Self

from tangleway.alerts.kind import AlertKind
from tangleway.alerts.problem import Problem, quoted


class Faults(Mapping[str, str]):
    """A table in which a part has at most one problem of each kind.

    As a mapping, it gives people one sentence for each part: that of the problem which was added
    last, where alerts come before warnings.

    Args:
        tables: What to merge, in this order. None means that a part has no problem there.
    """

    def __init__(self, *tables: "Faults | Mapping[str, Problem | None]") -> None:
        self._parts: dict[str, tuple[Problem, ...]] = {}
        for table in tables:
            if isinstance(table, Faults):
                for about, problems in table._parts.items():  # noqa: SLF001 (its own class)
                    self.add(about, *problems)
            else:
                for about, problem in table.items():
                    self.add(about, problem)

    @classmethod
    def quoting(cls, texts: object) -> Self:
        """Convert the sentences of a custom seller or an old recording, by part."""
        if isinstance(texts, cls):
            return texts
        table = texts if isinstance(texts, Mapping) else {}
        return cls({about: quoted(str(text)) for about, text in table.items() if text})

    def add(self, about: str, *problems: Problem | None) -> None:
        """Raise alerts, the most important first, or update their values."""
        by_kind: dict[str, Problem] = {}
        for each in (*filter(None, problems), *self.of(about)):
            by_kind.setdefault(each.kind, each)
        if by_kind:
            self._parts[about] = tuple(sorted(by_kind.values(), key=lambda it: it.is_warning))

    def replace(self, about: str, *problems: Problem | None) -> None:
        """Give a part only these problems."""
        self._parts.pop(about, None)
        self.add(about, *problems)

    def end(self, about: str, kind: AlertKind) -> None:
        """End a part's alert of one kind, if it has one."""
        self.replace(about, *(each for each in self.of(about) if each.kind != kind.code))

    def of(self, about: str) -> tuple[Problem, ...]:
        """Return a part's problems, the most important first."""
        return self._parts.get(about, ())

    def problems(self) -> Iterator[tuple[str, Problem]]:
        """Yield every problem with its part."""
        return ((about, each) for about, problems in self._parts.items() for each in problems)

    @property
    def published(self) -> dict[str, str]:
        """The field `faults` of messages: one sentence for each part, and no warning."""
        return {about: str(it[0]) for about, it in self._parts.items() if not it[0].is_warning}

    def __getitem__(self, about: str) -> str:
        """Return the sentence of a part's most important problem."""
        return str(self._parts[about][0])

    def __iter__(self) -> Iterator[str]:
        """Yield the parts that have a problem."""
        return iter(self._parts)

    def __len__(self) -> int:
        """Return the number of parts that have a problem."""
        return len(self._parts)

    def __repr__(self) -> str:
        """Return all problems, by part."""
        return f"Faults({self._parts!r})"
