"""The adverts that a car needs without a broker: of gantries, and of gates that sell offline."""

from tangleway.buying import SOLD_BY
from tangleway.negotiation import Service
from tangleway.runtime import Advert, JournalNotes, Runtime
from tangleway.runtime.journal.note_kinds import NoteKind

ADVERT_NOTE = NoteKind("toll advert/", Advert)
"""Prefix of the journal key of a saved advert; the seller's name follows."""


def sells_offline(advert: Advert) -> bool:
    """Return whether a seller is a gate that may open while the node is offline."""
    return SOLD_BY.get(advert.role) is Service.TOLL and advert.details.get("offline") is True


class SavedTollAdverts:
    """The latest advert of each such seller that the car trusts."""

    def __init__(self, runtime: Runtime) -> None:
        self._discovery = runtime.discovery
        self._notes = JournalNotes(runtime.journal, ADVERT_NOTE)
        self._saved: dict[str, Advert] = {}

    async def load(self) -> None:
        """Read the adverts of earlier runs."""
        self._saved = await self._notes.all()

    def is_news(self, advert: Advert) -> bool:
        """Return whether `save` would change something."""
        if (saved := self._saved.get(advert.agent)) is None:
            return advert.is_gantry or sells_offline(advert)
        return saved.role == advert.role and _version(saved) != _version(advert)

    async def save(self, advert: Advert) -> None:
        """Save a trusted seller's advert, or delete its old one if the car no longer needs it."""
        if not self.is_news(advert):
            return
        if advert.is_gantry or sells_offline(advert):
            self._saved[advert.agent] = advert
        else:
            del self._saved[advert.agent]
        await self._notes.set(advert.agent, self._saved.get(advert.agent))

    def with_latest_adverts(self) -> list[Advert]:
        """Return the latest advert of each seller, from the broker or else from the journal."""
        adverts = [*self._saved.values(), *self._discovery.last_heard()]
        return list({each.public_key: each for each in adverts}.values())

    def instead_of_live(self, seller: str) -> Advert | None:
        """Return the saved advert of `name` or `name@key`, unless the broker has a valid one."""
        name, _, digits = seller.partition("@")
        saved = self._saved.get(name)
        if saved is None or not saved.public_key.hex().startswith(digits.lower()):
            return None
        live = (each for each in self._discovery.adverts.values() if each.agent == name)
        is_live = any(each.public_key.hex().startswith(digits.lower()) for each in live)
        return None if is_live else saved


def _version(advert: Advert) -> tuple[bytes, int, str]:
    return advert.public_key, advert.boot, advert.endpoint
