"""The names of places for visitors, in place of the ids of sellers and bays."""

import re
from collections.abc import Mapping

from tangleway.kiosk.reasons import translatable
from tangleway.kiosk.web.languages import Wording
from tangleway.negotiation import VIA, Service

_SUFFIX = re.compile("(?<=.)-(parking|toll)$")
"""What a site adds to its name for its car park and its toll gate."""

VEHICLE_CLASSES = frozenset(
    {
        translatable("bicycle"),
        translatable("bus"),
        translatable("car"),
        translatable("heavy"),
        translatable("motorcycle"),
        translatable("trailer"),
        translatable("truck"),
        translatable("van"),
    }
)
"""The classes that are translated. Any other name is the operator's own text."""


class PlaceNames:
    """Names places in one visitor's language.

    Args:
        names: The operator's name for each seller that has one.
    """

    def __init__(self, names: Mapping[str, str], words: Wording) -> None:
        self._names = names
        self._words = words

    def site(self, seller: str) -> str:
        """Return the name of a seller, whatever it sells."""
        return self._names.get(seller) or _SUFFIX.sub("", seller)

    def of(self, seller: str, service: str, outlet: str = "") -> str:
        """Return the name of an outlet, a car park or a toll gate."""
        kind = Service(service)
        site = self.site(seller)
        if kind is Service.CHARGE:
            return self._words.gettext("%(seller)s, outlet %(place)s", seller=site, place=outlet)
        if seller in self._names:
            return site
        if kind is Service.TOLL:
            return self._words.gettext("%(seller)s, toll gate", seller=site)
        return self._words.gettext("%(seller)s, car park", seller=site)

    def vehicle_class(self, name: str) -> str:
        return self._words.gettext(name) if name in VEHICLE_CLASSES else name

    @staticmethod
    def bay(place: str) -> str:
        """Return a bay's number, followed by the entry that leads to it, if there are several."""
        return place.removeprefix("bay-").replace(VIA, " · ")
