"""A site that takes bank cards, for the `Owner` of `whole_site` with a stand-in `stripe`."""

import csv
import re
from decimal import Decimal

from tests.support.kiosk.stripe_checkout import GOOD_CARD, KEY
from tests.support.processes.running_command import run_here
from tests.support.processes.servers import free_port

TOLL = ("--toll", "2.50", "--postal-address", "Weir 1, Brook", "--tax-number", "DE1")


def create(owner, *options, key=KEY):
    page = f"http://127.0.0.1:{free_port()}"
    made = run_here("site", "new", owner.folder, "--yes", "--address", page, *options)
    assert made.returncode == 0, made.stderr
    add_stripe(owner, key)


def add_stripe(owner, key=KEY):
    settings = owner.stripe.settings(owner.folder, key)
    owner.edit(
        r"^\[kiosk].*", "\n".join(["[kiosk]", *(f'{a} = "{b}"' for a, b in settings.items())])
    )


def text_of(page):
    return " ".join(re.sub("<[^>]*>", " ", page).split())


def pay(owner, place):
    """Pay by bank card; return the address of the sale, or else the page that refuses it."""

    async def visit(phone):
        await phone.load(f"/at/{place}")
        owner.pages = [await phone.until('name="bank"')]
        form = {"seal": re.search('name="seal" value="([^"]*)"', phone.text)[1], "bank": ""}
        answer = await phone.session.post(phone.address, data=form, headers={"Origin": owner.page})
        if not (page := answer.headers.get("Refresh", "").partition("url=")[2]):
            return text_of(await answer.text())
        owner.pages.append(await (await phone.session.get(page)).text())
        answer = await phone.session.post(page, data={"number": GOOD_CARD})
        await phone.load(answer.url.path_qs)
        await phone.until("/sale/")
        return f"/sale/{answer.url.name}"

    return owner.on_phone(visit)


def document(owner, path):
    async def visit(phone):
        await phone.load(path)
        return text_of(await phone.until("Net amount"))

    return owner.on_phone(visit)


def total_on(document):
    return Decimal(re.search(r"Total (\S+) €", document)[1])


def table(owner, command):
    return list(csv.DictReader(owner.do(command).splitlines()))


def alerts(owner):
    return re.findall(r'"kind": "(bank-[a-z-]+)"', owner.attempt("status --json").stdout)


def kept_in_books(owner):
    """Return the sum of all lines in the totals by month."""
    months = table(owner, "sessions export --by month")
    return sum(Decimal(each["EUR"]) - Decimal(each["given back"]) for each in months)
