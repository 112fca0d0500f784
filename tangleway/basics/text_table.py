"""Tables in plain text, for terminals and pipes."""

from collections.abc import Container, Sequence

from tangleway.basics.text_width import cell_len, padded


def table_lines(rows: Sequence[Sequence[str]], *, numbers: Container[str]) -> list[str]:
    """Return the lines of a table whose columns are as wide as their widest cells.

    >>> table_lines([("what", "kWh"), ("a charge", "9"), ("a stay", "11.5")], numbers={"kWh"})
    ['what       kWh', 'a charge     9', 'a stay    11.5']

    Args:
        rows: The heading row, then the others.
        numbers: Headings of the columns that are aligned to the right.
    """
    columns = []
    for head, *cells in zip(*rows, strict=True):
        width = max(map(cell_len, (head, *cells)))
        columns.append([padded(cell, width, right=head in numbers) for cell in (head, *cells)])
    return ["  ".join(line).rstrip() for line in zip(*columns, strict=True)]
