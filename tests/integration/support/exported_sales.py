"""A seller's journal entries, and the settings with which they are exported."""

from tangleway.negotiation import DialogueEnd, DialogueState, Phase, Role
from tangleway.records import FinishedSession
from tangleway.runtime import Entry

SETTINGS = """
country_code = "NL"
party_id = "TWY"
operator = "Mill Charging"
currency = "EUR"
token_price = "0.5"
[location]
id = "mill"
address = "Molenstraat 1"
city = "Arnhem"
country = "NLD"
latitude = "51.98510"
longitude = "5.89873"
[location.outlets.mill-1]
evse_id = "NL*TWY*E1*1"
[parking]
place_id = "square"
right_id = "hourly"
"""


def entry_of(session: FinishedSession) -> Entry:
    """Return a seller's line in its journal."""
    memory = DialogueState(
        role=Role.SELLER,
        dialogue=session.dialogue,
        partner=session.buyer,
        service=session.service,
        network=7,
        phase=Phase.ENDED,
        end=DialogueEnd.SETTLED,
        terms=session.terms,
        bill=session.bill,
        vouched=len(session.bill.chunks),
        paid=session.paid,
        transactions=[bytes.fromhex(each) for each in session.transactions],
    )
    return Entry(
        dialogue=session.dialogue.hex(),
        role=memory.role,
        service=memory.service,
        partner=memory.partner.hex(),
        state=memory.state,
        ended=True,
        snapshot=memory.encode(),
        opened_at_us=session.started_at_us,
        changed_at_us=session.closed_at_us,
    )
