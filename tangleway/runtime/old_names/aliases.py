"""Earlier names, which programs may still import from the package."""

from tangleway.runtime.clock import pass_turns
from tangleway.runtime.endpoint_exposure import (
    ExposedEndpoint,
    exposed_endpoints,
    is_loopback,
    publishes_telemetry,
)
from tangleway.runtime.errors import LedgerUnavailableError
from tangleway.runtime.journal.receipt_notes import PaymentFinality
from tangleway.runtime.ledger import AccountLike, AnswerLike, HoldStatusLike, TransactionLike
from tangleway.runtime.links import (
    BROKER_OFFLINE_ERRORS,
    PublishLink,
    Receiver,
    SubscribeLink,
    ZmqPublisher,
    ZmqSubscriber,
    serve_operator_socket,
)
from tangleway.runtime.places.access import PlaceAccess, RefusalTexts
from tangleway.runtime.sessions import BuyerSession, BuyerSessions, DeviceCallQueue, SellerSessions
from tangleway.runtime.tasks import run_until_first_done

is_telling = publishes_telemetry
is_here = is_loopback
SiteDoor = ExposedEndpoint
doors_of = exposed_endpoints
Finality = PaymentFinality
Account = AccountLike
Answer = AnswerLike
HoldStatus = HoldStatusLike
Transaction = TransactionLike
Deal = BuyerSession
BuyerDesk = BuyerSessions
SellerDesk = SellerSessions
DeviceTurns = DeviceCallQueue
until_one_ends = run_until_first_done
settle = pass_turns
Speaker = PublishLink
Hear = Receiver
Hearer = SubscribeLink
operator_door = serve_operator_socket
ZmqSpeaker = ZmqPublisher
ZmqHearer = ZmqSubscriber
CarWords = RefusalTexts
SeenCars = PlaceAccess
BROKER_AWAY = BROKER_OFFLINE_ERRORS
LedgerAwayError = LedgerUnavailableError
