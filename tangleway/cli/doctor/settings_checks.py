"""Finds the probable mistakes in a seller's settings, including those that only its file shows."""

from pathlib import Path

import msgspec

from tangleway.settings import UNITS, read_table, settings_warnings
from tangleway.settings.bare_numbers import leaves
from tangleway.settings.prices_in_cents import goods_in
from tangleway.settings.quantities import CENT, money_in, small_number_warning


def settings_file_warnings(settings: msgspec.Struct, file: Path) -> tuple[str, ...]:
    """Return the seller's own warnings, and one for each integer amount below a cent."""
    integers = {
        (key.rpartition(".")[2], value)
        for key, value in leaves(read_table(file))
        if type(value) is int and 0 < value < CENT
    }
    goods = dict(goods_in(settings))
    small = (
        f"{key}: {small_number_warning(amount, UNITS['token'], goods.get(key))}"
        for key, amount in money_in(settings).items()
        if (key.rpartition(".")[2], amount) in integers
    )
    return tuple(dict.fromkeys((*settings_warnings(settings), *small)))
