"""Deliberate bugs of publishers, for `scenarios.simulation.injected_bugs`."""

from tangleway.extras.channels.data_seller import DataSeller
from tangleway.extras.channels.readers import Reader


def _let_all_read(self: DataSeller, _readers: object, _now_us: int) -> tuple[Reader, ...]:
    self._served = tuple(self._subscriptions.values())
    return tuple(
        {subscription.buyer.key: subscription.buyer for subscription in self._served}.values()
    )


MISTAKES = (("gives_all_keys", DataSeller, DataSeller.readers, _let_all_read),)
