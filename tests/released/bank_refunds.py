"""Records a site whose bank payments have booked and unbooked refunds and disputes.

Copy this file and `tests/support/kiosk/bank_card_site.py` into a release's source, and run
`python -m tests.released.bank_refunds FILE` there. The folder's keys are only for tests, and
protect nothing. Each of the six payments is a toll of 2.50 €:

| payment | at Stripe | booked with `site refund` |
|--:|---|---|
| 1 | 1.00 € refunded in the dashboard | yes |
| 2 | 0.70 € refunded in the dashboard | no |
| 3 | 0.50 € refunded by the kiosk, and then 1.20 € in the dashboard | only the 0.50 € |
| 4 | a lost dispute | yes |
| 5 | a lost dispute | no |
| 6 | an open dispute | yes |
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
    """Sell and refund, and return the address of each sale."""
    stripe = owner.stripe
    sales = []
    for _ in range(6):
        owner.do("site drive gate")
        sales.append(pay(owner, "mill-toll"))
        document(owner, f"{sales[-1]}/receipt")

    booked, unbooked, twice, lost, lost_unbooked, still_open = stripe.payments.values()
    stripe.refund(booked, 100)
    stripe.refund(unbooked, 70)
    stripe.dispute(lost, status="lost")
    stripe.dispute(lost_unbooked, status="lost")
    stripe.dispute(still_open)
    for number, amount in (1, "1.00"), (3, "0.50"), (4, "2.50"), (6, "2.50"):
        owner.do(f"site refund {number} {amount} --reason test")
    wait_for(lambda: owner.sales()[-1]["number"] and len(owner.sales()) == 10, "the credit notes")
    wait_for(lambda: all(each["number"] for each in owner.sales()), "their numbers")
    stripe.refund(twice, 120)
    return sales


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
        owner.stop()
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
