"""RFID cards and cars that are linked to a kiosk's prepaid cards."""

from charger_agent import OutletSettings
from tangleway.kiosk.rfid.linked_ids import LinkedIds
from tangleway.kiosk.rfid.readers import CardReaders, PresentedId
from tests.support.kiosk.town_kiosk import TownKiosk
from tests.support.town.shops import charger

TAP = PresentedId(
    token="04656B82EB2CDD", seller="mill", outlets=("left",), station=("left", "right")
)

TWO = charger(outlets=tuple(OutletSettings(name=each) for each in TAP.station))


def linked_ids(at: TownKiosk) -> LinkedIds:
    """Return the kiosk's linked ids."""
    return LinkedIds(at.cards._journal, clock=at.town.clock, secret=b"s" * 32)


async def link(ids: LinkedIds, readers: CardReaders, payer: str, tap: PresentedId = TAP) -> None:
    """Link the id to a prepaid card, as its owner does at the left outlet."""
    at = {"seller": "mill", "place": "left"}
    ids.request_link(payer, **at, daily_limit=2_000)
    await readers.present(tap)
    request = ids.request_of(payer, **at)
    assert request is not None
    assert await ids.link(payer, **at, read_us=request.read_us)
