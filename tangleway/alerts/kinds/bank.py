"""Bank cards."""

from tangleway.alerts.kind import AlertKind, Sales
from tangleway.alerts.problem import Severity

NO_BANK_PAGES = AlertKind(
    code="bank-cards-unavailable",
    sales=Sales.LIMITED,
    cause="visitors cannot pay by bank card, because {cause}",
    remedy="{remedy}",
    meaning="Stripe has refused the key or a payment page, or does not answer. Prepaid cards still"
    " work. The kiosk tries again by itself, and ends the alert when it succeeds.",
    steps="Run `tangleway doctor --site .`, which shows Stripe's reason. After saving a new key,"
    " restart the site. Meanwhile, open the exit for visitors who cannot pay.",
)

BANK_REQUESTS_FAIL = AlertKind(
    code="bank-payment-stuck",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="the kiosk cannot {work}, because {cause}",
    remedy="{remedy}",
    meaning="The requests to capture, release or refund a payment have failed for 30 seconds. The"
    " kiosk keeps trying, but an authorisation expires after about a week.",
    steps="Run `tangleway doctor --site .`. If the key has expired, save a new one of the same"
    " Stripe account, and restart the site.",
)

BANK_HAS_NOT_PAID = AlertKind(
    code="bank-payment-lost",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="a visitor's bank has not paid {amount} for a sale at {seller} (payment {payment})",
    remedy="see in Stripe's dashboard why the authorisation has ended, and cancel none there",
    meaning="The authorisation was cancelled, or had expired, before the kiosk could capture the"
    " cost. `kiosk export` has the sum in its column `lost`. The alert ends after a week.",
)

PAYMENT_WITHOUT_SALE = AlertKind(
    code="bank-payment-without-sale",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="the bank payment {payment} was taken for a sale that the journal lacks",
    remedy="add it to your accounts by hand",
    meaning="The journal is older than the payment, as after a restored backup. The alert ends"
    " after a week, or with a restart.",
)

REFUND_FAILED = AlertKind(
    code="bank-refund-failed",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="the refund of {amount} for the payment {payment} has failed at Stripe",
    remedy="refund this sum in its dashboard",
    meaning="Stripe or the visitor's bank has refused the refund, so the visitor lacks this sum,"
    " and your books keep it. The alert ends when Stripe has the refund, or after a week.",
    steps="Refund this sum in Stripe's dashboard, or run `tangleway site refund RECEIPT AMOUNT`,"
    " where AMOUNT is all that the visitor should have back, including earlier refunds. If the card"
    " is closed, pay the visitor in another way, and tell your accountant.",
)

REFUND_UNCONFIRMED = AlertKind(
    code="bank-refund-unconfirmed",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="the refund of {amount} for the payment {payment} is not confirmed by Stripe",
    remedy="if its dashboard still lacks it a day after the order, refund it there",
    meaning="Stripe has had a server error, and may still pay the refund. The alert ends when"
    " Stripe has it, or after a week.",
)

REFUND_WAITS = AlertKind(
    code="bank-refund-waiting",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="the refund of {amount} for the payment {payment} is still pending at Stripe",
    remedy="check your balance there",
    meaning="Stripe holds a refund back while your balance is too low, and pays none during a"
    " dispute. Do not pay the visitor yourself.",
    steps="Look at the payment in Stripe's dashboard. Add to your balance, or answer the dispute.",
)
REFUND_BLOCKED = REFUND_WAITS.worded(
    "the refund of {amount} for the payment {payment} waits for the end of a dispute",
    "answer that in Stripe's dashboard, and let the key read Disputes",
)

DISPUTE_OPEN = AlertKind(
    code="bank-dispute-open",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="a visitor's bank disputes {amount} of the payment {payment}",
    remedy="answer or accept the dispute in Stripe's dashboard, before its deadline",
    meaning="In a dispute, the bank has taken the sum, and Stripe a fee; a lost one is booked by"
    " itself. An inquiry has cost nothing yet.",
    steps="End a small inquiry with `tangleway site refund RECEIPT`. Never refund a dispute: answer"
    " or accept it at Stripe. An answer can cost a second fee. `tangleway kiosk export` names the"
    " receipt.",
)
INQUIRY_OPEN = DISPUTE_OPEN.worded(
    "a visitor's bank has an inquiry about {amount} of the payment {payment}",
    "refund its whole receipt to avoid a dispute and its fee, or answer in Stripe's dashboard",
)

TAKEN_UNBOOKED = AlertKind(
    code="bank-sum-unbooked",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="Stripe has taken {amount} more than the receipt of the payment {payment}",
    remedy="see why in its dashboard, and have your accountant book this sum",
    meaning="A bank has disputed several payments in one, or a payment that was refunded. Credit"
    " notes cannot exceed their receipt, so your revenue and VAT still include this sum."
    " `kiosk export` has a row for it. The alert ends when the money is back, or after a week.",
)

DISPUTES_UNREAD = AlertKind(
    code="bank-disputes-unread",
    severity=Severity.WARNING,
    sales=Sales.GO_ON,
    cause="the key for Stripe may not read disputes, so lost ones are not booked",
    remedy="in Stripe's dashboard, let the key in stripe_key_file read Disputes",
    meaning="Refunds are still booked. Within an hour of getting that permission, the kiosk books"
    " the earlier disputes, too, and ends the warning.",
)

BOOKS_BEHIND = AlertKind(
    code="bank-books-behind",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="refunds and disputes are not booked, because {cause}",
    remedy="{remedy}",
    meaning="For an hour, the kiosk could not read Stripe's lists, or could not write to the book"
    " of receipts. It keeps trying, and then books all that it has missed.",
    steps="Run `tangleway doctor --site .`. If the key has expired, save a new one of the same"
    " Stripe account, and restart the site.",
)

# Releases up to 0.11.0 had the code `bank-refund-unbooked`, so it must not get another meaning.

TEST_KEY = AlertKind(
    code="bank-test-key",
    sales=Sales.GO_ON,
    cause="the key in stripe_key_file is a test key, so anybody can buy without real money",
    remedy="save Stripe's live key there, and restart",
    meaning="Stripe's test cards pay at this site, although its devices are real. Their sales are"
    " marked as tests, and count in no total.",
)


def cause_and_remedy(error: str) -> dict[str, str]:
    """Return the two halves of a provider's error, as the values of an alert."""
    cause, _, remedy = error.partition(": ")
    return {"cause": cause, "remedy": remedy or "check this machine's connection to the internet"}
