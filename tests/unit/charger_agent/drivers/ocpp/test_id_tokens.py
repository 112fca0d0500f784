"""Nobody can copy an RFID card with what the site saves and logs."""

import asyncio

from structlog.testing import capture_logs

from charger_agent.drivers import MemoryNotes
from tests.support.ocpp.socket_point import TOKEN, open_driver, point_at

CARD = "04656B82EB2CDD"


async def test_card_id_of_a_started_transaction_appears_in_neither_logs_nor_storage() -> None:
    """The site has asked for a start, and the station begins with the card that is held up."""
    notes = MemoryNotes()
    with capture_logs() as logs:
        async with open_driver(notes=notes) as charger, point_at(charger) as point:
            await charger.begin(TOKEN)
            await charger.set_limit(11_000, valid_for_s=60)
            enabling = asyncio.create_task(charger.enable(True))
            await point.until_asked("RemoteStartTransaction")
            begun, again = await point.start(CARD), await point.start(CARD)
            assert begun["idTagInfo"]["status"] == "Accepted"
            assert again["transactionId"] == begun["transactionId"]
            await enabling
    assert CARD not in str(logs)
    assert CARD.encode() not in b"".join((await notes.notes("")).values())


async def test_card_id_in_a_malformed_message_is_not_logged() -> None:
    """The id is too long, and also in a field that OCPP does not have."""
    with capture_logs() as logs:
        async with open_driver() as charger, point_at(charger) as point:
            await point.say(
                "StartTransaction", connectorId=1, idTag=CARD * 2, meterStart="x", uid=CARD
            )
    odd = {each["field"] for each in logs if "odd message" in each["event"]}
    assert odd == {"idTag", "meterStart", "uid"}
    assert CARD not in str(logs)
