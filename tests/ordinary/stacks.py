"""Which firmware a generated OCPP station has: EVerest's, MicroOcpp's, or the emulator's own."""

from tangleway.lab.fakes.ocpp_habits import Habit

STACKS = ("everest", "microocpp")

STACK_SHARE = 0.9
"""The share of one of the two among the stations that have no contrary habit."""


def drawn_stack(chance, driver, *, takes_limits):
    """Return the habits for one station: a stack's name, or none.

    EVerest always takes limits, and MicroOcpp takes none in OCPP 2.0.1.
    """
    has_stack, stack = chance.random() < STACK_SHARE, chance.choice(STACKS)
    if not takes_limits:
        stack = "microocpp"
    elif driver != "ocpp16":
        stack = "everest"
    return (stack,) * has_stack


def keep_limits(station):
    """Let an emulated MicroOcpp keep its limits in a power cut, as in older pinned plans."""
    station.habits -= {Habit.NO_LIMITS_UNTIL_BOOT}
    station.values.pop("Cst_PreBootTransactions", None)
