"""How long a buyer may keep a car's outlet from other accounts, without charging the car.

Anybody can pay for any cable, so a buyer may be a stranger who wants to keep the car's driver from
buying. Therefore the outlet is earned with energy: each watt-hour adds a second to a sale's
*balance*. The balance falls while the buyer *keeps the power back*: it sends no voucher, asks for
too little, or has all that it has ordered. It may fall below zero, by the sale's *grace*.

When even the grace is used up, another account can take the outlet. A balance that is left at the
end of the sale becomes the buyer's claim (see `place_access.py`).
"""

from dataclasses import dataclass

EARNED_S_PER_WH = 1
"""The time that each watt-hour earns. [real s]"""

GRACE_S = 600
"""The usual grace: buyers pause to check their car, and garages lose their connection for minutes.
[real s]"""

SHORT_GRACE_S = 10
"""The grace after a buyer has kept this car's outlet for nothing: the time for the first voucher.
Otherwise each new sale would begin another ten minutes. [real s]"""

PAUSE_COST_S = 5
"""What each pause costs beyond its length, because a car needs that long to start again. [s]"""


@dataclass(slots=True, kw_only=True)
class EarnedTime:
    """The balance of one sale. All times are real seconds."""

    grace_s: float
    updated_at_s: float
    balance_s: float = 0.0
    counted_wh: int = 0
    is_kept_back: bool = True
    """Whether the power was kept back at `updated_at_s`; a sale begins without a voucher."""

    def update(self, now_s: float, *, delivered_wh: int, is_kept_back: bool) -> None:
        """Count the time and the energy since the last update."""
        self.balance_s += (delivered_wh - self.counted_wh) * EARNED_S_PER_WH
        if self.is_kept_back:
            self.balance_s -= now_s - self.updated_at_s
        elif is_kept_back:
            self.balance_s -= PAUSE_COST_S

        self.balance_s = max(self.balance_s, -self.grace_s)
        self.updated_at_s, self.counted_wh, self.is_kept_back = now_s, delivered_wh, is_kept_back

    @property
    def is_used_up(self) -> bool:
        """Whether nothing is left, not even of the grace."""
        return self.balance_s <= -self.grace_s
