"""The alerts that only `ledger run` can know, because it remembers sellers and dials them.

The broker retains them: one message for each seller that has an alert, and one for the town.
"""

from collections.abc import Mapping
from typing import Annotated, Self

import msgspec

from ledger_core.units import US_PER_S
from tangleway.alerts.alert import Alert, alert_of
from tangleway.alerts.kinds.network import SELLER_UNREACHABLE

TOWN = "town"
"""The role and the name in the topic of the findings that concern no single seller."""

FINDINGS_MAX = 32
"""Maximum number of alerts in one message."""

VALID_US = 300 * US_PER_S
"""How long findings count. They are repeated each minute, and clocks may differ. [µs]"""


class TownFindings(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The content of a topic `findings`."""

    at_us: int = 0
    alerts: Annotated[tuple[Alert, ...], msgspec.Meta(max_length=FINDINGS_MAX)] = ()
    posts: str = ""
    """For the town: whether its alerts are posted, in a few words."""

    @classmethod
    def of(cls, fields: Mapping[str, object]) -> Self:
        """Return the findings in a message; none if it is invalid."""
        try:
            return msgspec.convert(fields, cls)
        except msgspec.ValidationError:
            return cls()

    def is_current(self, now_us: int) -> bool:
        """Return whether their publisher still runs."""
        return abs(now_us - self.at_us) < VALID_US


def unreachable_alert(seller: str, endpoint: str) -> Alert:
    """Return the alert about a seller that does not answer at its advertised address."""
    return alert_of(SELLER_UNREACHABLE(endpoint=endpoint), subject=seller, about="address")
