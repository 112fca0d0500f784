"""Rounds in which a product and its reference are measured right after each other.

A shared machine changes its speed from minute to minute. Both values of a short round see nearly
the same speed, so their ratio hardly depends on it. The order alternates, so that a trend does not
always favour one side. The result is the median of the ratios, which ignores the few rounds in
which the speed has jumped.
"""

from collections.abc import Callable
from typing import Any, Generic, TypeVar

from tangleway.lab.benchmarks.report import Result, summarize

Measured = TypeVar("Measured")


class Rounds(Generic[Measured]):
    """The values of a product and of its reference, in pairs."""

    def __init__(self) -> None:
        self.own: list[Measured] = []
        """The product's value in each round."""
        self.reference: list[Measured] = []
        """The reference's value in each round; empty if there is no reference."""

    def measure(
        self, own: Callable[[], Measured], reference: Callable[[], Measured] | None
    ) -> None:
        """Measure one more round. Prepare both sides first, so that no time passes between them.

        Args:
            own: Measures the product once.
            reference: Measures the reference once; None if it is not installed.
        """
        sides = [(own, self.own), (reference, self.reference)]
        for measure, values in reversed(sides) if len(self.own) % 2 else sides:
            if measure is not None:
                values.append(measure())

    def result(
        self,
        name: str,
        *,
        unit: str,
        peer_name: str,
        figure: Callable[[Any], float] = float,
    ) -> Result:
        """Summarize the rounds: the median of their ratios, and its range.

        Args:
            name: What was measured.
            unit: Unit of the figures.
            peer_name: Name of the reference.
            figure: Returns the figure of a value, if a measurement gives several.
        """
        return summarize(
            name,
            [figure(value) for value in self.own],
            unit=unit,
            peer_name=peer_name if self.reference else None,
            peer_figures=[figure(value) for value in self.reference],
        )
