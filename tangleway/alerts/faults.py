"""Tables of faults: the problems of a program's parts, as sentences by the part's name."""

from collections.abc import Mapping

from tangleway.alerts.kind import GENERAL, AlertKind, Problem, Severity


class Faults(dict[str, str]):
    """A table in which a part has at most one problem of each kind.

    Assigning to a part replaces all its problems; an empty text means that it has none.
    """

    def add(self, about: str, problem: str) -> None:
        """Raise an alert, or update its values. An empty text changes nothing."""
        if problem:
            self[about] = together(problem, self.get(about, ""))

    def end(self, about: str, kind: AlertKind) -> None:
        """End a part's alert of one kind, if it has one."""
        problems = problems_in(self.get(about, ""))
        if rest := together(*(each for each in problems if kind_of(each) != kind.code)):
            self[about] = rest
        else:
            self.pop(about, None)


def kind_of(problem: str) -> str:
    """Return the code of a problem's kind."""
    return problem.kind if isinstance(problem, Problem) else GENERAL


def is_warning(problem: str) -> bool:
    """Return whether a problem needs no action today."""
    return isinstance(problem, Problem) and problem.severity is Severity.WARNING


def problems_in(text: str) -> list[str]:
    """Return each of the problems that `together` has combined."""
    if isinstance(text, Problem) and text.others:
        return [_copy(text), *text.others]
    return [text] if text else []


def together(*texts: str) -> str:
    """Return a part's problems as one value, which reads as the first one that is no warning.

    Empty texts are left out, and so are later problems of the same kind.
    """
    by_kind: dict[str, str] = {}
    for text in texts:
        for each in problems_in(text):
            by_kind.setdefault(kind_of(each), each)
    first, *others = sorted(by_kind.values(), key=is_warning) or [""]
    if not others:
        return first
    combined = _copy(first)
    combined.others = tuple(others)
    return combined


def gathered(*tables: Mapping[str, str]) -> Faults:
    """Return the problems of all tables. A part's text is that of the last table, as with `|`."""
    faults = Faults()
    for table in tables:
        for about, text in table.items():
            faults.add(about, text)
    return faults


def plain_faults(faults: Mapping[str, str]) -> dict[str, str]:
    """Return a table as the field `faults` has it: one plain text for each part, and no warning."""
    return {
        about: str.__str__(text) for about, text in faults.items() if text and not is_warning(text)
    }


def introduced(words: str, problem: str) -> str:
    """Return a problem after some words, as the same kind."""
    own = _copy(problem)
    return Problem.of(words + own, own.kind, own.severity, remedy=own.remedy)


def completed(problem: str, remedy: str) -> str:
    """Return a problem with a remedy added, as the same kind."""
    own = _copy(problem)
    return Problem.of(f"{own}: {remedy}", own.kind, own.severity, remedy=remedy)


def _copy(text: str) -> Problem:
    if isinstance(text, Problem):
        return Problem.of(text, text.kind, text.severity, remedy=text.remedy)
    return Problem.of(text, GENERAL, Severity.URGENT)
