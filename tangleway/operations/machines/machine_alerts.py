"""The alerts about a town's machines: at most one for each, which names it."""

from collections import Counter

from tangleway.alerts.faults import Faults
from tangleway.alerts.kinds.network import MACHINE_FAULT
from tangleway.node.store import SERVES
from tangleway.operations.machines.machine import TownMachine, member_name
from tangleway.operations.machines.presence import TownView

VIEWS_MIN = 20
"""In how many views in a row, one a second, a machine must have a problem. During a failover, the
healthy machines need some seconds to follow the new primary."""

OUTAGE_S = 60.0
"""How long no node may serve before that is more than a failover. [s]"""

CLOCK_GAP_MAX_S = 30
"""How far two machines' clocks may differ: half of what the ledger's rules tolerate. [s]"""

WRONG_CLOCK = "its clock differs from the other machines': set it, and run a time service there"
MISSING = "its node and its replica are missing: start ledger run there, or check its network"
NO_ANSWER = "its node is missing: start ledger run there, or check its network"
NO_DISK = "its disk is full or cannot be written: free some space"
NO_NODE = "its node does not run: read logs/node.log there"
NO_REPLICA = "its replica of the database is missing: read logs/patroni.log there"
CUT_OFF = (
    "it serves, but misses sellers that another machine reaches: stop ledger run there, so that"
    " another machine serves, and repair its network"
)
NO_DATABASE = "it reaches no database that accepts payments: check its network, and the servers"
NOT_IMPORTED = (
    "it has not copied the town's ledger into the database yet: check that ledger run runs there,"
    " and read its output"
)
NOBODY_SERVES = "no machine's node serves: read logs/node.log"


class MachineAlerts:
    """Judges the views of one machine.

    Args:
        now_s: The time of its start, by the monotonic clock.
    """

    def __init__(self, machine: TownMachine, *, now_s: float) -> None:
        self._machine = machine
        self._viewed_s = now_s
        self._served_s = now_s
        self._views = Counter[int]()
        self._is_first_witness = False
        self._cut_off: set[str] = set()
        self.of_town = Faults()
        """The problems that the serving machine reports, by the name of the machine."""
        self.has_wrong_clock = False
        """Whether two other machines have outvoted this one's clock, and none has agreed since."""

    def observe(self, view: TownView) -> None:
        if view.at_s - self._viewed_s > VIEWS_MIN:  # The nodes need some time after an outage.
            self._served_s = max(self._served_s, view.at_s - OUTAGE_S + VIEWS_MIN)
        self._viewed_s = view.at_s
        if view.holder.startswith(SERVES):
            self._served_s = view.at_s
        problems = {number: _problem_of(number, view) for number in self._machine.numbers}
        starting = {number for number, each in view.reports.items() if each.is_starting}
        self._views = Counter(
            {
                each: self._views[each] + (each not in starting)
                for each in problems
                if problems[each]
            }
        )
        self.of_town = Faults(
            {
                self._machine.name_of(number): MACHINE_FAULT.quoting(problems[number])
                for number, views in self._views.items()
                if views >= VIEWS_MIN
            }
        )
        if (own := self._machine.number) in view.clocks_s and len(view.clocks_s) > 1:
            is_outvoted = _odd_clocks(view) == {own}
            self.has_wrong_clock = is_outvoted or (
                self.has_wrong_clock and own in _odd_clocks(view)
            )
        self._cut_off = {
            self._machine.name_of(number) for number in _cut_off(view) if number in problems
        }
        witnesses = (number for number, each in view.reports.items() if each.reaches_silent)
        self._is_first_witness = min(witnesses, default=0) == self._machine.number

    def of_standby(self, now_s: float, *, awaits_import: bool = False) -> Faults:
        """Return the problems that the serving machine may be unable to report.

        Args:
            awaits_import: Whether the database still lacks the ledger of a converted town.
        """
        own = self._machine.name_of(self._machine.number)
        if now_s - self._served_s > OUTAGE_S:
            if now_s - self._viewed_s > VIEWS_MIN:
                return Faults({own: MACHINE_FAULT.quoting(NO_DATABASE)})
            if awaits_import:
                return Faults({self._machine.name_of(1): MACHINE_FAULT.quoting(NOT_IMPORTED)})
            return Faults({own: MACHINE_FAULT.quoting(NOBODY_SERVES)})
        cut_off = {name: each for name, each in self.of_town.problems() if name in self._cut_off}
        return Faults(cut_off if self._is_first_witness else {})


def _odd_clocks(view: TownView) -> set[int]:
    """Return the machines whose clock agrees with no other machine's."""
    clocks_s = view.clocks_s
    gaps_s = {
        number: [abs(clocks_s[number] - clocks_s[other]) for other in clocks_s if other != number]
        for number in clocks_s
    }
    return {number for number, each in gaps_s.items() if min(each, default=0) > CLOCK_GAP_MAX_S}


def _cut_off(view: TownView) -> set[int]:
    """Return the serving machines that miss sellers which another machine reaches."""
    reaching = {number for number, each in view.reports.items() if each.reaches_silent}
    serving = {number for number, each in view.reports.items() if each.is_serving}
    return serving - reaching if reaching else set()


def _problem_of(number: int, view: TownView) -> str:
    report = view.reports.get(number)
    has_copy = view.copies is None or member_name(number) in view.copies
    if report is None:
        return NO_ANSWER if has_copy else MISSING
    if number in _cut_off(view):
        return CUT_OFF
    if number in _odd_clocks(view):
        return WRONG_CLOCK
    if not report.has_disk:
        return NO_DISK
    if not report.has_node:
        return NO_NODE
    return "" if has_copy else NO_REPLICA
