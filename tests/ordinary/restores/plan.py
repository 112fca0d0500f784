"""Draws the story of a site that is backed up, sells more, is lost, and is restored."""

import random
from dataclasses import dataclass

KINDS = ("ocpp16", "ocpp201", "modbus", "car park")
MODBUS_BOXES = ("alfen", "keba", "bender", "vestel")

DAY_S = 86_400

RECOVERY_S = 600
"""How long after its start a restored site may need to serve its cars, by guarantee 8."""


@dataclass(frozen=True)
class Car:
    """One stay at an outlet, or in the car park. Times count from the story's beginning."""

    comes_s: int
    leaves_s: int
    outlet: int = 1
    has_agent: bool = False
    """Whether it pays by itself, with a journal that is never restored; otherwise a card pays."""


@dataclass(frozen=True, kw_only=True)
class Story:
    device: str
    cars: tuple[Car, ...]
    backup_s: int
    loss_s: int
    restore_s: int
    kiosk_later_s: int = 0
    """How much later than the seller's journal the kiosk's is copied; negative for earlier."""
    keeps_ledger: bool = False
    """Whether the ledger is a town's, which survives."""
    keeps_kiosk: bool = False
    """Whether only the seller's journal is lost."""
    skipped_s: int = 0
    """A further time without the site, in which nothing else happens."""
    crashes_after_s: float = 0
    """When the first start after the restore crashes; 0 if it does not."""
    lost_ticket_price: int = 0
    has_hard_passback: bool = False

    @property
    def is_car_park(self):
        return self.device == "car park"


def generated_story(seed):
    chance = random.Random(f"restores/{seed}")
    kind = KINDS[seed % len(KINDS)]
    backup_s = chance.randint(60, 400)
    loss_s = backup_s + chance.randint(40, 500)
    restore_s = loss_s + chance.choice((20, 60, 200, 1_000))
    keeps_ledger = chance.random() < 0.4
    places = 3 if kind == "car park" else 2
    cars = [
        car
        for place in range(1, places + 1)
        for car in _cars(chance, place, loss_s=loss_s, restore_s=restore_s, kind=kind)
    ]
    return Story(
        device=chance.choice(MODBUS_BOXES) if kind == "modbus" else kind,
        cars=tuple(cars),
        backup_s=backup_s,
        loss_s=loss_s,
        restore_s=restore_s,
        kiosk_later_s=chance.choice((0, 0, 0, 1, 30, -1, -30)),
        keeps_ledger=keeps_ledger,
        keeps_kiosk=keeps_ledger and chance.random() < 0.4,
        skipped_s=chance.choice((0, 0, 0, 0, 0, 3 * DAY_S)),
        crashes_after_s=chance.choice((0, 0, 0.01, 1, 8)),
        lost_ticket_price=chance.choice((0, 20)),
        has_hard_passback=chance.random() < 0.3,
    )


def _cars(chance, place, *, loss_s, restore_s, kind):
    """Yield the cars of one place, one after the other; the last one comes after the restore."""
    at_s = chance.randint(0, 120)
    while True:
        if kind == "car park" and loss_s - 60 < at_s < restore_s + 60:  # Its barriers are dead.
            at_s = restore_s + chance.randint(60, 120)
        leaves_s = at_s + chance.randint(150, 500)
        if at_s < restore_s and chance.random() < 0.35:
            leaves_s = restore_s + RECOVERY_S
        if kind == "car park" and loss_s - 90 < leaves_s < restore_s + 60:
            leaves_s = restore_s + chance.randint(60, 300)
        has_agent = kind != "car park" and chance.random() < 0.25
        yield Car(at_s, leaves_s, place, has_agent)
        if at_s > restore_s:
            return
        at_s = leaves_s + chance.randint(40, 120)
