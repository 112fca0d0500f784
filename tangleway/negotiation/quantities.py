"""Quantities as text, in everyday units."""

SMALL_WH = 100
"""Amounts below this are shown in Wh instead of kWh, because a slice may be smaller than 0.01 kWh.
[Wh]"""


def count(number: int, noun: str) -> str:
    """Return a number with its noun: `1 crossing`, `1,200 passages`, `2 washes`."""
    if number == 1:
        return f"1 {noun}"
    return f"{number:,} {noun}{'es' if noun.endswith(('s', 'sh', 'ch', 'x')) else 's'}"


def quantity(amount: int, unit: str) -> str:
    """Return a quantity in an everyday unit: `5.20 kWh`, `10 min`, `1 crossing`.

    Args:
        amount: The number.
        unit: The unit in the journal: `Wh`, `s`, `passage`, `messages`.
    """
    match unit:
        case "Wh":
            return f"{amount} Wh" if 0 < amount < SMALL_WH else f"{amount / 1000:,.2f} kWh"
        case "s":
            return f"{amount // 60:,} min" if amount >= 60 else f"{amount} s"
        case "passage":
            return count(amount, "crossing")
        case "":
            return str(amount)
    return count(amount, unit.removesuffix("s"))
