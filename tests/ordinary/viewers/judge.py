"""Compares screens with the ledger and the journals, without the dashboard's code."""

import re
from collections import Counter

import msgspec

LAG_S = 7
"""How old a figure may be: a seller's status counts for five seconds, and must be sent first."""

LEAD_S = 2
"""A seller books the refund of an advance before the ledger has it."""

OWN_SELLERS = {"site": ["mill"], "owner": ["mill", "square"]}

SALES = re.compile(r"(\d+) (?:sales? for|purchases?) +([\d.]+)")
EARNED = re.compile(r"([\d.]+) tokens earned in (\d+) sale")
PARTIAL = re.compile(
    r"^partial|^ partial|tokens seen since|seen since \S+: \d+ purchase", re.MULTILINE
)


def ledger_at(played, at_us):
    """Return the ledger's figures at a moment, by (figure, agent); money in tokens."""
    figures, holds = Counter(), {}
    for record in (each for each in played.records if each.at_us <= at_us):
        kind, amount = record.kind.name, record.amount / 1e6
        payer, payee = (played.names.get(key) for key in (record.issuer, record.target))
        figures["size", ""] += 1
        if kind == "HOLD":
            holds[record.id] = payer, payee, amount
            figures["balance", payer] -= amount
        elif kind in {"SETTLE", "RELEASE", "RECLAIM"}:
            payer, payee, held = holds[record.target]
            figures["balance", payer] += held
        if kind not in {"TRANSFER", "SETTLE"} or not amount:
            continue

        figures["balance", payer] -= amount
        figures["balance", payee] += amount
        if payer in played.cars:
            figures.update({("paid", payer): amount, ("earned", payee): amount})
            figures.update({("sales", payee): 1, ("net", payee): amount})
        elif payer:
            figures["net", payer] -= amount
    return figures


def shown_figures(look, sellers):
    """Yield each figure that is not marked as partial: where it is, its value, and its meaning."""
    money = "earned" if look.view == "run" else "net"
    own = OWN_SELLERS.get(look.view, sellers)
    for screen, pattern in (("bar", SALES), ("sessions", SALES), ("overview", EARNED)):
        if (line := look.lines.get(screen)) and not PARTIAL.search(line):
            found = pattern.search(line).groups()
            sales, amount = reversed(found) if pattern is EARNED else found
            yield screen, int(sales), [("sales", each) for each in own]
            yield screen, float(amount), [(money, each) for each in own]

    for name, cells in look.agents.items():
        for figure, cell in zip(("paid", money), cells, strict=True):
            if not cell.endswith(("+", "?")):
                yield "agents", 0 if cell == "-" else float(cell), [(figure, name)]

    if look.is_ledger_connected:  # Otherwise, these figures are dimmed under a warning.
        yield (
            "ledger",
            int(re.search(r"(\d+) transactions", look.lines["ledger"])[1]),
            [("size", "")],
        )
        stages = re.findall(r"(?:new|accepted|final) (\d+)", look.lines["tangle"])
        yield "tangle", sum(map(int, stages)), [("size", "")]
        for name, balance in look.balances.items():
            if balance is not None:  # It is shown as unknown until the node has answered.
                yield "balance", balance / 1e6, [("balance", name)]


def row_faults(played, look):
    """Yield each difference between a list of sales and the sellers' journals."""
    receipts = Counter(row[0] for row in look.rows)
    yield from (f"{receipt} is listed twice" for receipt, count in receipts.items() if count > 1)
    rows = {receipt: row for receipt, *row in look.rows}
    yield from (f"{receipt} is in no journal" for receipt in rows.keys() - played.entries.keys())

    for receipt, (seller, entry) in played.entries.items():
        is_own = seller in OWN_SELLERS.get(look.view, [seller])
        if not (is_own and entry.ended and entry.paid):
            continue
        state = msgspec.msgpack.decode(entry.snapshot)
        returned = state.get("credited", 0) if entry.service == "charge" else 0
        buyer = played.names[entry.partner]
        buyer = buyer if look.view == "run" else f"account {entry.partner[:8]}"
        sold = [True, seller, entry.agreed["place"], entry.quantity, entry.paid - returned, buyer]
        if entry.changed_at_us < look.at_us - LAG_S * 10**6 and rows.get(receipt) != sold:
            yield f"{receipt} is listed as {rows.get(receipt)}, not as {sold}"
        elif entry.changed_at_us > look.at_us and rows.get(receipt, [False])[0]:
            yield f"{receipt} is listed as ended too early"


def faults(played):
    """Return a sentence for each figure that the ledger has not had at about that time."""
    found, sellers = [], sorted(set(played.names.values()) - played.cars)
    for look in played.looks:
        first_us, last_us = look.at_us - LAG_S * 10**6, look.at_us + LEAD_S * 10**6
        changes = (each.at_us for each in played.records if first_us < each.at_us <= last_us)
        ledgers = [ledger_at(played, at_us) for at_us in {first_us, *changes}]
        for screen, value, keys in shown_figures(look, sellers):
            low, high = (
                sum(pick(it[key] for it in ledgers) for key in keys) for pick in (min, max)
            )
            if not low - 0.0051 <= value <= high + 0.0051:
                found.append(f"{look.view}, {screen}: {keys} is {value}, not {low:g} to {high:g}")

        if look.view in {"run", "owner"}:
            found += [f"{look.view}, list: {each}" for each in row_faults(played, look)]
        if look.view in {"run", "owner"} or (look.view == "site" and look.is_site_running):
            found += [
                f"{look.view}, {screen}: partial: {look.lines[screen]}"
                for screen in look.lines.keys() & {"bar", "sessions"}
                if PARTIAL.search(look.lines[screen])
            ]
    return found
