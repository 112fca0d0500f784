"""The energy that a car still needs to have the state of charge that its owner wants.

A car's data is often old: it may be from before the drive home, or from before the last charge.
"""

from ledger_core.units import US_PER_S
from tangleway.negotiation import DialogueState
from tangleway.runtime import Clock
from vehicle_agent.drivers import PERCENT_MAX, CarSignals, CarValue

CHARGE_AGE_S = 900.0
"""The maximum age of the state of charge that decides how much to buy. [s]"""

PREHEAT_WH = 5_000
"""What a car may take from its cable without charging its battery. [Wh]"""

ORDERED_SHARE = 1.2
"""An order is a fifth larger than what the battery lacks, because charging loses some energy. The
state of charge ends the purchase."""

USUAL_SHARE = 1.14
"""What a meter usually counts for a watt-hour in the battery, until a charge shows its own loss."""

USUAL_SHARE_PERCENT = 5
"""`USUAL_SHARE` counts as much as a measured rise by this, because sources round their values."""

ROUNDING_PERCENT = 0.5
"""How much lower than its reported value a state of charge may be."""

TOP_UP_SHARE = 0.05
"""After a complete charge, a new one begins only if more than this share of the battery is missing:
a start may cost a fee."""


class RequestedEnergy:
    """The energy that one car still needs.

    Args:
        clock: Real time.
        to_percent: The wanted state of charge. With 100, the car never has enough, since its own
            limit decides, and it may preheat. [%]
        capacity_wh: The battery's capacity. [Wh]
        ages_while_parked: Whether a state of charge gets too old even while the car is parked.
    """

    def __init__(
        self,
        car: CarSignals,
        clock: Clock,
        *,
        to_percent: float,
        capacity_wh: int,
        ages_while_parked: bool = True,
    ) -> None:
        self._car = car
        self._clock = clock
        self._to_percent = to_percent
        self._has_target = to_percent < PERCENT_MAX
        self._ages_while_parked = ages_while_parked
        self.capacity_wh = capacity_wh
        self.forget()

    def forget(self) -> None:
        """Forget the latest charge, because the car was unplugged."""
        self.charge_ended_us = 0
        """When the latest charge has ended; 0 if there was none since the car was plugged in. [µs
        since the Unix epoch]"""
        self._percent_after_charge: float | None = None
        self._undelivered_wh: int | None = None
        self.expected_wh: int | None = None
        """The energy from this cable at which the car probably has enough. [Wh]"""
        self._cable_wh = 0
        self._first_report: tuple[float, int] | None = None  # A state of charge, and `_cable_wh`.
        self.begin_charge()

    def begin_charge(self) -> None:
        """Start to follow the energy of an agreement."""
        self._percent = self._car.last(CarValue.CHARGE)

    def begin_order(self) -> None:
        """Expect the energy that the battery lacks, if its state of charge is known."""
        if (percent := self._usable_percent()) is not None:
            self._expect(percent)

    def record_energy(self, cable_wh: int) -> None:
        """Estimate from each new state of charge when the car will have enough.

        Without this, a charge would run on while its source is slow, or has lost the car.

        Args:
            cable_wh: The energy of all agreements at this cable, without that for heating. [Wh]
        """
        percent = self._car.last(CarValue.CHARGE)
        self._cable_wh = cable_wh
        if percent is None:
            return
        if percent == self._percent:
            if self.expected_wh is None and self._has_lost_known_battery:
                self._expect(percent)
            return
        if self._percent is not None:  # A first value may be an old one, which a broker has kept.
            self._first_report = self._first_report or (percent, self._cable_wh)
            self._expect(percent)
        elif self.expected_wh is None:
            self.begin_order()
        self._percent = percent

    @property
    def _has_lost_known_battery(self) -> bool:
        """Whether the source has lost the car, but would have reported any change until then."""
        car = self._car
        is_from_before_charge = car.last(CarValue.CHARGE) == self._percent_after_charge
        is_lost = car.is_unknown(CarValue.CHARGE)
        return is_lost and car.sends_only_changes and not is_from_before_charge

    def _expect(self, percent: float) -> None:
        first_percent, first_wh = self._first_report or (percent, self._cable_wh)
        usual_wh = USUAL_SHARE_PERCENT / 100 * self.capacity_wh
        stored_wh = max(0, percent - first_percent) / 100 * self.capacity_wh
        share = (self._cable_wh - first_wh + USUAL_SHARE * usual_wh) / (stored_wh + usual_wh)
        metered_wh = self._lacking_wh(percent - ROUNDING_PERCENT) * min(
            max(1, share), ORDERED_SHARE
        )
        self.expected_wh = self._cable_wh + round(metered_wh)

    def _lacking_wh(self, percent: float) -> float:
        return max(0, (self._to_percent - percent) / 100 * self.capacity_wh)

    def is_enough(self) -> bool:
        """Return whether the car has what its owner wants, by its report or the estimate."""
        percent = self._car.read(CarValue.CHARGE, within_s=CHARGE_AGE_S)
        is_reported = percent is not None and percent >= self._to_percent
        is_expected = self.expected_wh is not None and self._cable_wh >= self.expected_wh
        return self._has_target and (is_reported or is_expected)

    def missing_wh(self) -> int | None:
        """Return how much energy to order, or None if that is unknown. [Wh]

        After a charge, this is the rest of the order, until the car reports a new value.
        """
        has_target_level = (self._car.last(CarValue.CHARGE) or 0) >= self._to_percent
        if self.charge_ended_us and self._has_target and has_target_level:
            return 0  # After a restart, the value that has ended the charge is an old one.
        if (percent := self._usable_percent()) is None:
            return self._undelivered_wh
        lacking_wh = self._lacking_wh(percent)
        if lacking_wh <= self.capacity_wh * TOP_UP_SHARE and self._undelivered_wh == 0:
            return 0
        return round(lacking_wh * ORDERED_SHARE) + (0 if self._has_target else PREHEAT_WH)

    def _usable_percent(self) -> float | None:
        """Return the state of charge; None if it may be from before a drive or the last charge."""
        age_s = CHARGE_AGE_S
        if not self._ages_while_parked and (
            parked_us := self._car.moved_us or self._car.plugged_us
        ):
            age_s += (self._clock.now_us() - parked_us) / US_PER_S
        if self.charge_ended_us:
            age_s = (self._clock.now_us() - self.charge_ended_us) / US_PER_S
        percent = self._car.read(CarValue.CHARGE, within_s=age_s)
        return None if percent == self._percent_after_charge else percent

    def record_charge(self, charge: DialogueState, *, is_full: bool, heating_wh: int = 0) -> None:
        """Record a charge that has ended, perhaps because the car `is_full`.

        Args:
            heating_wh: The part of its energy that has not reached the battery. [Wh]
        """
        if charge.latest is None or charge.call is None or not charge.bill.usage.energy_wh:
            return  # No energy has flowed.
        self.charge_ended_us = charge.latest.at_us
        self._percent_after_charge = self._car.last(CarValue.CHARGE)
        ordered_wh = charge.call.needs.energy_wh
        self._undelivered_wh = max(0, ordered_wh + heating_wh - charge.bill.usage.energy_wh)
        if self.is_enough() or is_full:
            self._undelivered_wh = 0
        elif not self._has_target:
            self._undelivered_wh = max(self._undelivered_wh, PREHEAT_WH)
        elif ordered_wh > self.capacity_wh:  # It was to charge until the car is full.
            self._undelivered_wh = None
