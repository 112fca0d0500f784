"""Earlier names, which programs may still import from the package."""

from tangleway.negotiation.exposure import PRICE_FACTOR_MAX
from tangleway.negotiation.memory import DialogueState
from tangleway.negotiation.messages import ReceiptMessage
from tangleway.negotiation.old_names.sentences import STAYS_ALL_THE_SAME
from tangleway.negotiation.seller import SellerDialogue
from tangleway.negotiation.states import EventKind, ExternalEvent

Memory = DialogueState
Receipt = ReceiptMessage
Delivery = SellerDialogue
Way = EventKind
Fact = ExternalEvent


INTERRUPTIONS = STAYS_ALL_THE_SAME | {"", "the seller has restarted"}
"""Reasons for the end of a delivery that neither side has chosen: a program or a connection has
failed. A seller that restarts may send its last bill without a reason."""
DEARER_MAX = PRICE_FACTOR_MAX
