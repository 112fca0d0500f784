"""The messages of a channel about a car park's free bays: one JSON object for each count.

The publisher's advert contains `"tells": "bays"`, and the position of the bays.
"""

import msgspec

from tangleway.runtime import Advert

BAYS = "bays"
"""Value of `tells` in the adverts of channels about free bays."""


class BayCount(msgspec.Struct, frozen=True, kw_only=True):
    """The number of free bays.

    >>> msgspec.json.encode(BayCount(free=3, bays=40))
    b'{"free":3,"bays":40}'
    """

    free: int
    """Bays that are neither occupied nor reserved."""
    bays: int
    """Number of all bays."""


def is_about_bays(advert: Advert) -> bool:
    """Return whether a publisher's channel is about free bays."""
    return advert.details.get("tells") == BAYS
