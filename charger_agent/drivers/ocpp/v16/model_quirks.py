"""The deviations of charge point models from the specification, one line each.

A model is recognized by its boot message. To support another one, add a line here.
"""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class Quirks:
    """The deviations of a model."""

    rate_unit: str = ""
    """The station accepts limits only in this unit, whatever it reports: `A` or `W`."""
    no_reservation: bool = False
    """The station reports that it supports reservations, but does not support them."""
    extra_fields: bool = False
    """The station sends fields that are not in the schema; the driver ignores these fields."""


PLAIN = Quirks()
"""A model without deviations."""

MODELS: tuple[tuple[str, str, Quirks], ...] = (
    # Its documentation lists reservations as not supported.
    ("go-e", "", Quirks(no_reservation=True)),
    # Manufacturer and firmware add their own fields to messages.
    ("alfen", "", Quirks(extra_fields=True)),
)
"""The known models and their deviations. A model is recognised by the beginning of manufacturer and
model in its boot message, ignoring case. The first match applies."""


def quirks_of(vendor: str, model: str) -> Quirks:
    """Return how a charge point model deviates from OCPP, as far as known.

    Args:
        vendor: The manufacturer in the boot message.
        model: The model in the boot message.
    """
    vendor = vendor.casefold()
    model = model.casefold()
    for vendor_start, model_start, quirks in MODELS:
        if vendor.startswith(vendor_start) and model.startswith(model_start):
            return quirks
    return PLAIN
