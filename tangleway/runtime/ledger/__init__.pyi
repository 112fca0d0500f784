from .checks import (
    KnownParents as KnownParents,
    LedgerChecks as LedgerChecks,
    PaymentOutcome as PaymentOutcome,
    SubmissionOutcome as SubmissionOutcome,
)
from .clock_offset import (
    ClockOffset as ClockOffset,
)
from .history import (
    latest_first as latest_first,
    latest_with_partner as latest_with_partner,
    own_since as own_since,
)
from .holds import (
    held_money as held_money,
    open_holds as open_holds,
)
from .payment_fate import (
    ACCEPTED as ACCEPTED,
    PaymentFate as PaymentFate,
    PaymentPorts as PaymentPorts,
    find_payment as find_payment,
    submit_payment as submit_payment,
)
from .port import (
    AccountLike as AccountLike,
    AnswerLike as AnswerLike,
    InstantBalances as InstantBalances,
    LedgerPort as LedgerPort,
    LinkedLedger as LinkedLedger,
    ReconnectingLedger as ReconnectingLedger,
    TransactionLike as TransactionLike,
    is_private as is_private,
    lacks_final_record as lacks_final_record,
    prove_key as prove_key,
)
from .proofs import (
    MemoryReceipts as MemoryReceipts,
    Proofs as Proofs,
    ReceiptFolder as ReceiptFolder,
    ReceiptStore as ReceiptStore,
)
from .questions import (
    Absent as Absent,
    Forgotten as Forgotten,
    Found as Found,
    HiddenError as HiddenError,
    LedgerQuestions as LedgerQuestions,
    ask_together as ask_together,
)
from .wallet import (
    NOT_YET as NOT_YET,
    TRY_AGAIN_S as TRY_AGAIN_S,
    SignedPayments as SignedPayments,
    Wallet as Wallet,
)
