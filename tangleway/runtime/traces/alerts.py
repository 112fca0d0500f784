"""Records when a seller's alerts begin and end, in a trace beside those of its devices."""

import re
from collections.abc import Iterable

from tangleway.alerts.alert import Alert
from tangleway.alerts.impersonal import impersonal_text
from tangleway.runtime.traces.files import TraceKind
from tangleway.runtime.traces.recorder import DeviceTrace

ALERTS = "alerts"
"""The name of that trace."""


class AlertTracer:
    """Compares a seller's alerts with those that it has recorded."""

    def __init__(self, trace: DeviceTrace) -> None:
        self._trace = trace
        self._open: dict[tuple[str, str], str] = {}

    def update(self, alerts: Iterable[Alert]) -> None:
        """Record the changes, given all present alerts. Changed figures are no change."""
        present = {(it.about, it.kind): impersonal_text(it) for it in alerts if not it.is_warning}
        for key in [each for each in self._open if each not in present]:
            self._trace.add(TraceKind.ALERT_ENDED, _sentence(key[0], self._open.pop(key)))
        for key, text in present.items():
            if _words(text) != _words(self._open.get(key, "")):
                self._open[key] = text
                self._trace.add(TraceKind.ALERT, _sentence(key[0], text))


def _sentence(about: str, text: str) -> str:
    return text if repr(about) in text else Alert(about=about, problem=text).text


def _words(text: str) -> list[str]:
    return re.findall(r"[^\W\d]+", text)
