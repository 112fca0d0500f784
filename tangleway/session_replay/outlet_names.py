"""Gives each car of a replay its own outlet name, and notices watts that miss such a name."""

from collections.abc import Container, Iterable


class OutletNames:
    """The names by which a user's code sets watts.

    Args:
        names: The outlets in the table of sessions.
    """

    def __init__(self, names: Iterable[str]) -> None:
        self.known = set(names)
        """Those outlets, and all names that cars have had."""
        self.renamed: dict[str, str] = {}
        """For each present car that found its outlet taken: that outlet, by the car's new name."""
        self.warning = ""
        """A sentence on the first watts that have missed such a car; empty if none have."""

    def assign(self, outlet: str, *, car: str, taken: Container[str]) -> str:
        """Return the name for a car that arrives at an outlet, which may be empty."""
        name = outlet or car
        while name in taken:  # Many files name only the garage or the customer.
            name = f"{name}#{car}"
        if outlet and name != outlet:
            self.renamed[name] = outlet
        self.known.add(name)
        return name

    def check(self, named: Container[str], *, source: str) -> None:
        """Set `warning` if watts name the outlet of a renamed car, but omit that car."""
        for name, outlet in self.renamed.items():
            if outlet in named and name not in named and not self.warning:
                self.warning = (
                    f"{source} watts for outlet {outlet!r}, which miss the car that is called"
                    f" {name!r} because its session overlaps another one there: use car.outlet,"
                    " or give each session its own outlet"
                )
