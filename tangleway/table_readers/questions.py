"""Collects all questions that a file leaves open, so that the user is asked only once."""

from collections.abc import Callable, Sequence
from typing import TypeVar

from tangleway.table_readers.errors import PastFileError

Answer = TypeVar("Answer")

NAMES_MAX = 30
"""Maximum number of column names that a question to the user lists."""

VALUE_LENGTH_MAX = 60
"""How much of a value a question shows. [characters]"""


class OpenQuestions:
    """The open questions to the user about a file, for example which column contains the energy.

    Args:
        header: The names of the file's columns.
    """

    def __init__(self, header: Sequence[str] = ()) -> None:
        self._header = header
        self._missing: list[tuple[str, str]] = []
        self._questions: list[str] = []
        self._unreadable: dict[str, tuple[str, str]] = {}

    def note_unreadable(self, name: str, *, column: str, value: str) -> None:
        """Record a column that fits by its name but not by its values, in case it is missed.

        Args:
            name: Name of the content for `--column`, such as `start`.
        """
        self._unreadable.setdefault(name, (column, value[:VALUE_LENGTH_MAX]))

    def miss(self, name: str, about: str) -> None:
        """Add the question which column of the file has a certain content.

        Args:
            name: Name of the content for `--column`, such as `start`.
            about: Description of the content.
        """
        if name not in self._unreadable:
            self._missing.append((name, about))
            return
        column, value = self._unreadable[name]
        self.ask(
            f"column {column!r} looks like {about}, but values such as {value!r} cannot be read:"
            f" save them in a usual format, or name another column with --column {name}=NAME"
        )

    def ask(self, sentence: str) -> None:
        """Add a question.

        Args:
            sentence: The question's text.
        """
        self._questions.append(sentence)

    def try_to(self, read: Callable[[], Answer], *, where: str = "") -> Answer | None:
        """Return the result of a function.

        If it raises a `PastFileError`, add the error as an open question.

        Args:
            read: The function.
            where: The file's name, if there are several files.

        Returns:
            The result, or None after an error.
        """
        try:
            return read()
        except PastFileError as error:
            self._questions.append(f"{where}: {error}" if where else str(error))
            return None

    def check(self) -> None:
        """Raise one error with all questions, if there are any.

        Raises:
            PastFileError: There are open questions.
        """
        asked = list(self._questions)
        if self._missing:
            abouts = ", nor like ".join(about for _, about in self._missing)
            options = " ".join(f"--column {name}=NAME" for name, _ in self._missing)
            listed = ", ".join(repr(name) for name in self._header[:NAMES_MAX] if name)
            them = "it" if len(self._missing) == 1 else "them"
            asked.insert(
                0,
                f"no column name looks like {abouts}: name {them} with {options}; the file has"
                f" {listed or 'none'}",
            )
        if asked:
            raise PastFileError("; ".join(asked))
