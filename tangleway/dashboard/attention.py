"""The terminal's bell and the window's title, for a person who is looking elsewhere."""

from ledger_core.units import US_PER_S
from tangleway.alerts.alert import NOTIFY_AFTER_S
from tangleway.alerts.problem import Severity
from tangleway.basics.visible_text import visible
from tangleway.dashboard.model import Model, count

# The control sequences of xterm, which other terminals also know, or ignore.
SAVE_TITLE = "\x1b[22;2t"
RESTORE_TITLE = "\x1b[23;2t"
SET_TITLE = "\x1b]2;{}\x1b\\"


class NewAlerts:
    """Notices each urgent alert once, even if it comes and goes, as a notification does."""

    def __init__(self) -> None:
        self._began_us = 0
        self._seen_us: dict[str, int] = {}

    def has_any(self, model: Model) -> bool:
        """Return whether an urgent alert has begun since the last call."""
        now_us = model.now_us
        self._began_us = self._began_us or now_us
        urgent = {
            key: each
            for key, each in model.alerts.present.items()
            if each.severity is Severity.URGENT
        }
        has_any = any(
            key not in self._seen_us and each.at_us > self._began_us for key, each in urgent.items()
        )
        oldest_us = now_us - NOTIFY_AFTER_S * US_PER_S
        recent = {key: at_us for key, at_us in self._seen_us.items() if at_us > oldest_us}
        self._seen_us = recent | dict.fromkeys(urgent, now_us)
        return has_any


def window_title(model: Model, name: str) -> str:
    """Return a title that begins with the number of alerts, because narrow tabs cut its end."""
    alerts = len(model.alerts.open)
    parts = (count(alerts, "alert") if alerts else "", visible(name), "tangleway")
    return " - ".join(filter(None, parts))
