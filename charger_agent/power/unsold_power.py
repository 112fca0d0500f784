"""Watches for power at an outlet that should be off, such as through a welded contactor.

The measured power is shown at once. A slow meter still shows a charge that has ended, so the alert
needs a register that rises later than any meter's last value of that charge can arrive. The energy
is counted by the outlet's account, see `sale.energy_accounts`.
"""

from dataclasses import dataclass

from charger_agent.outlet_meter import FLOWS_W
from charger_agent.station_outlet import OutletLoad
from tangleway.alerts.kinds.outlets import UNSOLD_POWER
from tangleway.alerts.problem import Problem
from tangleway.devices.delays import NEXT_VALUE_S
from tangleway.runtime import DevicePorts

LATE_VALUE_S = NEXT_VALUE_S
"""The longest time after which a meter shows a change. [real s]"""

READ_INTERVAL_S = 10.0
"""The interval at which the meter of a wallbox with an unsold cable is read. [real s]"""


@dataclass(slots=True, kw_only=True)
class _Flow:
    """An outlet's meter since it was switched off. Times are in simulated seconds."""

    load: OutletLoad
    began_s: float
    rose_at_s: float
    is_certain: bool = False


class UnsoldPower:
    """The power that a site's outlets deliver without a sale or a transaction, or in a pause."""

    def __init__(self, ports: DevicePorts) -> None:
        self._clock = ports.clock
        self._log = ports.log
        self._flows: dict[str, _Flow] = {}

    def is_due(self, name: str) -> bool:
        """Return whether an outlet's meter needs another reading."""
        flow = self._flows.get(name)
        return flow is None or self._since_s(flow.load.at_s) >= READ_INTERVAL_S

    def observe(self, name: str, load: OutletLoad) -> None:
        """Process the meter values of an outlet that should be off."""
        flow = self._flows.get(name)
        if flow is None or load.energy_wh < flow.load.energy_wh:
            self._begin(name, load)
            return

        has_risen = load.energy_wh > flow.load.energy_wh
        flow.load = load
        flow.rose_at_s = load.at_s if has_risen else flow.rose_at_s
        if load.power_w < FLOWS_W:
            if not flow.is_certain or self._since_s(flow.rose_at_s) > LATE_VALUE_S:
                self._begin(name, load)
        elif has_risen and not flow.is_certain and self._since_s(flow.began_s) > LATE_VALUE_S:
            self._log.warning("power flows without a sale", outlet=name, power_w=load.power_w)
            flow.is_certain = True

    def end(self, name: str) -> None:
        """Stop watching an outlet, because its car has left or its power is switched on."""
        self._flows.pop(name, None)

    @property
    def powers_w(self) -> dict[str, int]:
        """The power of each outlet that has lately been read."""
        return {
            name: each.load.power_w
            for name, each in self._flows.items()
            if each.load.power_w >= FLOWS_W and self._since_s(each.load.at_s) <= LATE_VALUE_S
        }

    @property
    def alerts(self) -> dict[str, Problem]:
        return {name: UNSOLD_POWER() for name, each in self._flows.items() if each.is_certain}

    def _begin(self, name: str, load: OutletLoad) -> None:
        self._flows[name] = _Flow(load=load, began_s=load.at_s, rose_at_s=load.at_s)

    def _since_s(self, at_s: float) -> float:
        return (self._clock.story_s() - at_s) / self._clock.speed
