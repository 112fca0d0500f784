"""The errors of this package; the base classes are in `ledger_core`.

```
InputError
├── EndpointError            an endpoint is invalid
├── AdvertError              a published advert is invalid
├── FrameTooLargeError       a message is over the size limit
├── NetworkMismatchError     the node belongs to another network
├── UnknownDriverError       a driver in the settings cannot be loaded
└── JournalVersionError      the journal was written by a newer program
UnavailableError
├── EndpointInUseError       another program uses the address
├── PeerUnreachableError     no encrypted connection was made in time
├── ConnectionClosedError    the socket was closed while a call was waiting
├── LedgerUnavailableError   the node did not answer in time
├── RecordMissingError       the node does not have a record
├── PaymentLostError         the node's disk has lost a payment that was not final
├── DeviceFailedError        a seller's device did not carry out a call
├── LinkDownError            the broker between a driver and its device is offline
├── DeviceUnansweredError    a device did not answer through the broker
├── JournalUnavailableError  the journal's file is locked, full or not writable
│   └── JournalInUseError    another agent uses it
├── ReceiptUnwritableError   the receipt of a session cannot be written
├── BrokerUnavailableError   the embedded broker cannot use its address
└── DriverError              a driver's device did not carry out a command
    ├── DriverSilentError    it does not answer
    └── DriverFaultedError   it reports a fault
RefusedError
├── DeliveryOverError        a delivery has ended by itself: the car was unplugged
├── DriverRefusedError       a device refuses: wrong state or wrong value
├── EarlyArrivalError        a car came long before the time of its price
├── PlaceTakenError          an outlet or bay is reserved, occupied or faulty
└── PaymentRefusedError      the ledger refused a payment
DamagedError
└── JournalDamagedError      the journal's file is damaged
```
"""

from typing import TYPE_CHECKING

from ledger_core import (
    DamagedError,
    InputError,
    RefusedError,
    UnavailableError,
    Verdict,
)
from tangleway.negotiation import AnyReason, StopReason
from tangleway.settings import EndpointError as EndpointError

if TYPE_CHECKING:
    from ledger_core import Records


class AdvertError(InputError):
    """A published advert is invalid, forged or of another version; it is ignored."""


class FrameTooLargeError(InputError):
    """A message is over the size limit; nothing was sent."""


class NetworkMismatchError(InputError):
    """The node does not belong to the network in the settings."""


class JournalVersionError(InputError):
    """The journal was written by a newer program."""


class EndpointInUseError(UnavailableError):
    """Another program uses the address."""


class PeerUnreachableError(UnavailableError):
    """No encrypted connection was made in time: the peer is offline, or its key is wrong."""


class ConnectionClosedError(UnavailableError):
    """The socket was closed while a task was waiting for it."""


class LedgerUnavailableError(UnavailableError):
    """The node did not answer in time, so it is unknown whether a submitted record was accepted.

    Submitting the same record again is harmless, and returns the answer.

    Args:
        sentence: The problem, and what to do.
        record: The signed record whose result is unknown; None if no record was sent.
    """

    def __init__(self, sentence: str, *, record: "Records | None" = None) -> None:
        super().__init__(sentence)
        self.record = record


class RecordMissingError(UnavailableError):
    """The node does not have a record: it may still arrive, or was lost."""


class PaymentLostError(UnavailableError):
    """A node's disk or a takeover has lost a payment that was not final."""


class DeviceFailedError(UnavailableError):
    """A seller's device did not carry out a call in time, or not at all; check the device.

    Args:
        message: The problem, one sentence.
        retry_after_s: When to try again, if that is known. [s]
        says_why: Whether the message contains a reason from the device or its driver, so that it is
            also useful for the buyer.
    """

    def __init__(
        self, message: AnyReason, *, retry_after_s: float | None = None, says_why: bool = False
    ) -> None:
        super().__init__(message, retry_after_s=retry_after_s)
        self.says_why = says_why


class LinkDownError(UnavailableError):
    """The broker between a driver and its device is offline; commands may have been lost."""


class DeviceUnansweredError(UnavailableError):
    """A device did not answer in time through the broker.

    It may still have carried out the command.
    """


class DeliveryOverError(RefusedError):
    """A delivery was ended at the device: the car was unplugged, or a person has pressed stop.

    Args:
        sentence: What has happened.
        why: The reason as a code.
    """

    def __init__(self, sentence: AnyReason, *, why: StopReason = StopReason.CABLE) -> None:
        super().__init__(sentence)
        self.why = why


class JournalUnavailableError(UnavailableError):
    """The journal's file is locked, full or not writable."""


class JournalInUseError(JournalUnavailableError):
    """Another agent uses the journal; perhaps this agent was started twice."""


class ReceiptUnwritableError(UnavailableError):
    """The receipt of a session could not be saved to its file; the agent tries again later."""


class BrokerUnavailableError(UnavailableError):
    """The embedded broker cannot use its address."""


class PaymentRefusedError(RefusedError):
    """The ledger refused a payment."""

    def __init__(self, sentence: str, *, verdict: Verdict) -> None:
        super().__init__(sentence)
        self.verdict = verdict


class DiskFullError(JournalUnavailableError):
    """The disk with the journal is full."""


class JournalDamagedError(DamagedError):
    """The journal's file is damaged."""


class UnknownDriverError(InputError):
    """A driver in the settings cannot be loaded."""

    def __init__(self, name: str, *, reason: str, known: tuple[str, ...]) -> None:
        remedy = f"choose one of {', '.join(known)}, or your own as package.module:Class"
        remedy = remedy if known else "correct this in the settings"
        is_included = name in known  # Then a library has failed, and the reason has the remedy.
        details = f": {reason}" if is_included else f" ({reason}): {remedy}"
        super().__init__(f"cannot load the driver {name!r}{details}")
        self.name = name


class DriverError(UnavailableError):
    """A device did not carry out a command; nothing can be sold with it until it works."""


class DriverSilentError(DriverError):
    """A device does not answer."""


class DriverFaultedError(DriverError):
    """A device reports a fault."""

    says_why = True
    """The message contains a reason from the device, so it is also useful for the buyer."""


class DriverRefusedError(RefusedError):
    """A device has refused a command: it is in the wrong state, or the value is out of range."""


class EarlyArrivalError(RefusedError):
    """A car arrived long before the time of its agreed price, and the price differs now."""


class PlaceTakenError(RefusedError):
    """A place is unavailable for this dialogue: it is reserved, occupied or faulty."""
