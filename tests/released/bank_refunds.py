"""Records a site whose bank payments have booked and unbooked refunds and disputes.

Run `python -m tests.released.bank_refunds FILE` in a release's source. The folder's keys are only
for tests, and protect nothing. Each of the seven payments is a toll of 2.50 €:

| payment | at Stripe | booked |
|--:|---|---|
| 1 | 1.00 € refunded in the dashboard | yes |
| 2 | 0.70 € refunded in the dashboard | no |
| 3 | 0.50 € refunded by the kiosk, and then 1.20 € in the dashboard | only the 0.50 € |
| 4 | a lost dispute | yes |
| 5 | a lost dispute | no |
| 6 | an open dispute | no |
| 7 | a dispute that was lost, and then won | yes, and corrected |

The recording of 0.11.0 lacks payment 7, and its staff have booked the open dispute.
"""

import json
import os
import sys
import tempfile
from pathlib import Path

from tests.integration.support.whole_site import owner_in, wait_for
from tests.released.sites import PASSING, as_json
from tests.support.kiosk.bank_card_site import TOLL, create, document, pay
from tests.support.kiosk.stripe_checkout import checkout_in_thread
from tests.support.processes.forked_process import template


def trade(owner):
    """Sell, refund and stop the site; return the address of each sale."""
    stripe = owner.stripe
    sales = []
    for _ in range(7):
        owner.do("site drive gate")
        sales.append(pay(owner, "mill-toll"))
        document(owner, f"{sales[-1]}/receipt")

    booked, unbooked, twice, lost, lost_unbooked, still_open, won_late = stripe.payments.values()
    owner.do("site refund 3 0.50 --reason test")
    stripe.refund(booked, 100)
    stripe.dispute(lost, status="lost")
    stripe.dispute(still_open)
    stripe.dispute(won_late, status="lost")
    restart_and_book(owner, documents=11)
    stripe.close_dispute(won_late, "won")
    restart_and_book(owner, documents=12)

    owner.stop()
    stripe.refund(unbooked, 70)
    stripe.refund(twice, 120)
    stripe.dispute(lost_unbooked, status="lost")
    return sales


def restart_and_book(owner, *, documents):
    """Restart the site, so that it reads Stripe's refunds and disputes at once."""
    owner.restart()
    owner.until_sales(documents)
    wait_for(lambda: all(each["number"] for each in owner.sales()), "the documents' numbers")


def at_stripe(payment):
    page = payment.session
    return {
        "id": payment.id,
        "page": {"id": page.id, "order": page.order, "paid_s": page.paid_s},
        "refunds": payment.refunds,
        "disputes": payment.disputes,
    }


def recorded_site(folder):
    """Return the facts that tests compare, and each file of the site as text."""
    os.environ["XDG_STATE_HOME"] = str(folder / "state")
    with checkout_in_thread() as stripe, owner_in(folder) as owner:
        owner.stripe = stripe
        create(owner, "--emulated", "--time-zone", "UTC", *TOLL)
        owner.start()
        facts = {"pages": trade(owner)}
        facts |= {"sales": owner.sales(), "stripe_port": stripe.address.rpartition(":")[2]}
        facts["payments"] = [at_stripe(each) for each in stripe.payments.values()]

    files = sorted(each for each in owner.folder.rglob("*") if each.is_file())
    return {"facts": facts} | {
        str(each.relative_to(owner.folder)): as_json(each, folder)
        for each in files
        if not each.name.endswith(PASSING) and "logs" not in each.parts
    }


if __name__ == "__main__":
    try:
        with tempfile.TemporaryDirectory() as temporary:
            lines = [json.dumps(each) for each in recorded_site(Path(temporary)).items()]
    finally:
        template().close()
    Path(sys.argv[1]).write_text("\n".join(lines) + "\n", "utf-8")
