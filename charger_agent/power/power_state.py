"""The state that the parts of a site's load management share, ordered by its writers."""

from collections.abc import Iterable, Mapping, MutableMapping

from charger_agent.power.allocation import Allocation, PowerClaim
from charger_agent.power.outlet_draw import OutletDraw
from charger_agent.power.outlet_limit import OutletLimit
from charger_agent.power.restart_delays import RestartDelays


class PowerState:
    """What each outlet asks for, may draw, and draws.

    `SiteShares` records what cars ask for, `allocate` turns that into shares, `PowerSharing` sends
    these as limits, and `LimitWatch` compares them with the meters. All work on the same state,
    which is their `Site`. Every table is by the outlet's name.
    """

    def __init__(self, names: Iterable[str]) -> None:
        # Cars and their shares, written by `SitePower` and its parts.
        self.demands_w: dict[str, int] = {}
        """What the cars ask for, in the order in which they came. [W]"""
        self.claims = {name: PowerClaim() for name in names}
        """What is known about each car, and its share."""
        self.allocation = Allocation()
        """The latest shares with their causes; empty while the site carries all ratings."""
        self.waiting: frozenset[str] = frozenset()
        """The outlets whose cars get no power for now, since they can charge later."""
        self.without_cable: set[str] = set()
        """The outlets whose purchases wait for a cable, and need no power until it is in."""
        self.caps_w: dict[str, int] = {}
        """The highest limits that the site's own `control` allows. [W]"""
        self.guests_first_wh: dict[str, int] = {}
        """The register when each present guest came. [Wh]"""
        self.silent: set[str] = set()
        """The outlets whose sales get no answer from their devices."""
        self.overdrawn_w: dict[str, int] = {}
        """What outlets drew above their ratings when they were stopped. While they are only
        switched, they need this power instead. [W]"""
        self.stopping: set[str] = set()
        """The outlets that get nothing until they are off, because they have ignored a limit."""
        self.restart_delays = RestartDelays()
        self.delayed: frozenset[str] = frozenset()
        """The outlets whose cars get nothing, because they were paused repeatedly."""

        # What the latest shares count on. When that changes, the power is shared again.
        self.fallbacks_w: Mapping[str, int] = {}
        """The power that outlets may use after their limits have expired. [W]"""
        self.switched: dict[str, bool] = {}
        """Whether the power is on, for each outlet whose device can only switch it."""
        self.unreached_w: Mapping[str, int] = {}
        """The power reserved for outlets that are offline, or do not follow their limits. [W]"""

        # Limits, written by `PowerSharing`.
        self.sent: dict[str, OutletLimit] = {}
        self.limit_faults: dict[str, str] = {}
        """The outlets that did not accept their last limit, with the reason."""
        self.unexpiring_w: dict[str, int] = {}
        """What outlets reserve that cannot be reached, and whose limits do not expire. [W]"""
        self.stuck_w: dict[str, int] = {}
        """What outlets reserve that do not give up the power above their shares. [W]"""

        # Meters, written by `LimitWatch`.
        self.draws: dict[str, OutletDraw] = {}
        """The outlets whose meters are watched; one is removed if its values no longer count."""
        self.estimated: set[str] = set()
        """The outlets whose latest power was calculated from their register."""
        self.distrusted_until_s: MutableMapping[str, float] = {}
        """Until when each offender is only switched on and off. [simulated s]"""

    def forget_car(self, name: str) -> None:
        """Forget what was learned about an outlet's car. Its share stays until the next plan."""
        self.claims[name] = PowerClaim(limit_w=self.claims[name].limit_w)
        if name in self.sent:
            self.sent[name].claim = self.claims[name]
        self.draws.pop(name, None)
        self.silent.discard(name)
        self.without_cable.discard(name)
