"""Measures, pads and wraps text in a terminal's cells: `東` takes two, and an accent none."""

import textwrap

FILLER = "\0"
"""Stands for the second cell of a wide character while `textwrap` counts characters."""


def cell_len(text: str) -> int:
    """Return the number of cells that a text fills."""
    if text.isascii() and text.isprintable():
        return len(text)
    from rich import cells  # Agents import this module, and must not load rich.

    return cells.cell_len(text)


def set_cell_size(text: str, columns: int) -> str:
    """Return a text that is cut or padded to exactly so many columns."""
    from rich import cells

    return cells.set_cell_size(text, columns)


def padded(text: str, columns: int, *, right: bool = False) -> str:
    """Return a text with enough spaces to fill some columns.

    >>> padded("東京", 5), padded("7", 3, right=True)
    ('東京 ', '  7')
    """
    gap = " " * (columns - cell_len(text))
    return gap + text if right else text + gap


def wrapped_text(text: str, columns: int, *, indent: str = "") -> list[str]:
    """Return a text as lines of at most so many columns, which break between words if possible.

    >>> wrapped_text("東京 駅前 CP-1", 5)
    ['東京', '駅前', 'CP-1']

    Args:
        indent: The start of each line but the first.
    """
    if not text.isascii():
        text = "".join(FILLER * (cell_len(each) - 1) + each for each in text)
    lines = textwrap.wrap(text, max(2, columns), subsequent_indent=indent, break_on_hyphens=False)
    if any(each.endswith(FILLER) for each in lines) and columns > 2:  # It has split a character.
        lines = textwrap.wrap(text, columns - 1, subsequent_indent=indent, break_on_hyphens=False)
    return [each.replace(FILLER, "") for each in lines]


def cells_of(text: str) -> list[str]:
    """Return the content of each cell that a text fills; a wide character's second one is empty.

    >>> cells_of("東1")
    ['東', '', '1']
    """
    if text.isascii():
        return list(text)
    cells: list[str] = []
    for each in text:
        if width := cell_len(each):
            cells += [each, ""][:width]
        elif cells:
            cells[-1] += each
    return cells
