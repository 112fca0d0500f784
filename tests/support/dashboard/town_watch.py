"""What `ledger run` remembers about its town, without its processes."""

from tangleway.dashboard.model import take
from tangleway.dashboard.observed import AdvertSeen
from tangleway.operations.networks import town_memory
from tests.support.dashboard.received import at, key, model_of, presence, until


class Watch:
    """One start of `ledger run`, at which some sellers are online."""

    def __init__(self, folder, *sellers):
        self.model, self._second = model_of(), 0
        self.memory = town_memory.TownMemory(folder, self.model)
        for name in sellers:
            advert = AdvertSeen(
                at_us=at(0), role="charger", agent=name, key=key(name), endpoint="tcp://x:1"
            )
            take(self.model, advert)
            take(self.model, presence(0, name, online=True))

    def alerts(self):
        for _ in range(4):
            self._second += 1
            self.memory.update()
            until(self.model, self._second)
        return sorted(self.model.alerts.present)
