"""Deliberate bugs of publishers, for `scenarios.simulation.injected_bugs`."""

from tangleway.extras.channels.readers import Reader
from tangleway.extras.channels.trade import DataTrade


def _let_all_read(self: DataTrade, _readers: object, _now_us: int) -> tuple[Reader, ...]:
    self._served = tuple(self._subscriptions.values())
    return tuple(
        {subscription.buyer.key: subscription.buyer for subscription in self._served}.values()
    )


MISTAKES = (("gives_all_keys", DataTrade, DataTrade.readers, _let_all_read),)
