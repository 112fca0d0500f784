"""`PowerSharing` and `LimitWatch` for programs that use them without a `SitePower`.

Nobody else then reacts to outlets that do not follow their limits. So these classes lower the
other outlets around a stuck one, and distrust each offender, even if it does no harm.
"""

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any

from structlog.typing import FilteringBoundLogger

from charger_agent.drivers import ChargerDriver, GuestHost
from charger_agent.old_names import guest_hosts
from charger_agent.power.limit_watch import LimitWatch
from charger_agent.power.power_sharing import PowerSharing
from charger_agent.power.power_state import PowerState
from charger_agent.power.wiring import SharedLimit, SiteLimits
from tangleway.runtime import Clock


class LoneLimitWatch(LimitWatch):
    """The released `LimitWatch`."""

    distrusts_offenders = True

    def __init__(
        self,
        drivers: Mapping[str, ChargerDriver],
        ratings_w: Mapping[str, int],
        *,
        clock: Clock,
        log: FilteringBoundLogger | None = None,
        state: PowerState | None = None,
    ) -> None:
        state = state or PowerState(drivers)
        super().__init__(drivers, ratings_w, clock=clock, log=log, state=state)

    def check_power(self, name: str, power_w: int, **values: Any) -> bool:  # noqa: ANN401 (passed on)
        """Compare a meter value with its limit, and distrust an offender at once."""
        has_changed = super().check_power(name, power_w, **values)
        draw = self.draws[name]
        is_unmarked = self.distrusts_offenders and not self.ignores_limits(name)
        if is_unmarked and draw.is_on and draw.is_offender:
            self.distrust(name)
        return has_changed


class LonePowerSharing(PowerSharing):
    """The released `PowerSharing`.

    Args:
        site_power_w: The power for all outlets together, unless `limits` is given. [W]
        on_stuck: If it is given, the program itself handles stuck outlets and offenders.
    """

    def __init__(
        self,
        drivers: Mapping[str, ChargerDriver],
        *,
        site_power_w: int,
        limits: SiteLimits | None = None,
        on_stuck: Callable[[], None] | None = None,
        state: PowerState | None = None,
        **options: Any,  # noqa: ANN401 (passed on)
    ) -> None:
        total = SharedLimit(power_w=site_power_w, outlets=tuple(drivers))
        super().__init__(
            drivers,
            state=state or PowerState(drivers),
            limits=limits or SiteLimits(power=total),
            on_stuck=on_stuck or (lambda: None),
            **options,
        )
        self._is_alone = on_stuck is None
        self._asked_w: dict[str, int] = {}  # the plan as it was given
        watch = LoneLimitWatch(
            drivers, self._ratings_w, clock=self._clock, log=options.get("log"), state=self._state
        )
        self.limit_watch = watch
        watch.distrusts_offenders = self._is_alone

    def room_w(self, name: str, hosts: Mapping[str, GuestHost]) -> int:
        """Return what the others leave for the guest of a driver that limits it itself. [W]"""
        return guest_hosts.room_w(self.headroom, name, hosts)

    def plan(
        self,
        allotments_w: Mapping[str, int],
        *,
        site_power_w: int | None = None,
        limits: SiteLimits | None = None,
        has_room: bool = False,
    ) -> None:
        """Store the new shares, and the new power for all outlets together if it is given. [W]"""
        limits = limits or self._limits
        if site_power_w is not None:
            limits = replace(limits, power=replace(limits.power, power_w=site_power_w))
        super().plan(allotments_w, limits=limits, has_room=has_room)
        if self._is_alone:
            self._asked_w.update(allotments_w)
            self._lower_around_stuck()

    def _update(self) -> None:
        super()._update()
        if self._is_alone:
            self._lower_around_stuck()

    def _lower_around_stuck(self) -> None:
        """Lower the program's plan to what stuck outlets and fallback powers leave."""
        shares = self._state.sent
        asked_w = self._asked_w
        is_lowered = any(shares[name].planned_w != power_w for name, power_w in asked_w.items())
        if not is_lowered and self.headroom().carries({}):
            return

        idle_w = {n: it.fallback_w for n, it in shares.items() if it.fallback_w > asked_w.get(n, 0)}
        fixed_w = idle_w | self._state.stuck_w
        shares_w = self._limits.shares_w(asked_w | fixed_w, booked_w=fixed_w)
        for name in asked_w.keys() - fixed_w.keys():
            shares[name].claim.limit_w = shares_w.get(name, 0)
        self._send_changed_limits()
