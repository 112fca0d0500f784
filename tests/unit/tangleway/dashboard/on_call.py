"""A town and a fleet in which several things are wrong."""

from ledger_core import TOKEN
from tangleway.alerts.local_reports import LocalReport
from tangleway.alerts.town_findings import unreachable_alert
from tangleway.dashboard.model import Owner, new_model, take
from tangleway.dashboard.observed import CheckpointSigned, ReportRead
from tests.support.dashboard.received import at, final, ledger_state, news, records, until

VALIDATORS = ("city", "college", "works")
SOURCES = {"ledger": "tcp://127.0.0.1:7400", "broker": "127.0.0.1:7402"}


def town(sellers):
    """One validator is dead. Of every twenty sellers, one is silent and one unreachable."""
    model = new_model(at(0), sources=SOURCES)
    take(
        model,
        ledger_state(0, network="street", size=1, final_size=1, quorum=2, validators=VALIDATORS),
    )
    take(model, CheckpointSigned(at_us=at(0), size=1, names=VALIDATORS))
    take(model, records(1, 1, 2))
    take(model, final(1.2, 3, "city", "works"))
    until(model, 40)

    take(model, news(40, "town", "findings", topic="town", at_us=at(40), posts="all posted"))
    silent = {"code": "silent", "problem": "is silent: start it", "at_us": at(-2_400)}
    lost = {
        "about": "address",
        "problem": unreachable_alert("", "tcp://192.168.8.100:7410").problem,
    }
    for number in range(sellers):
        name = ("tunnel", "harbour", "mill")[number] if number < 3 else f"site-{number:03}"
        if alerts := [silent, lost][number % 20 :][:1]:
            take(model, news(40, name, "findings", at_us=at(40), alerts=alerts))
        if alerts != [silent]:
            outlets, sales = {"1": "occupied", "2": "free"}, {"today": [3, number * 4_175_000]}
            take(model, news(40, name, "seller", outlets=outlets, power_w={"1": 11e3}, sales=sales))
    return until(model, 41)


def fleet(cars):
    """The third car has a low card, and the fifth is stopped."""
    names = tuple(f"van-{number}" for number in range(1, cars + 1))
    model = new_model(at(0), sources=SOURCES, owner=Owner((), cars=names))
    take(model, ledger_state(0, network="street"))
    low = {"card": "it has only 3.10, less than a day may need: ask its issuer to add money"}
    for number, name in enumerate(names, 1):
        report = LocalReport(
            at_us=at(0),
            faults=low if number == 3 else {},
            has_stopped=number == 5,
            activity=("drives, 71 %", "charges at mill, 64 %", "parked at station")[number % 3],
            balance=3_100_000 if number == 3 else number * 21 * TOKEN,
            limit_left=(100 - number) * TOKEN,
            signal_us=at(-(number**2)),
            latest="Paid 2.50 for the toll at bridge." if number == 5 else "",
            latest_us=at(-120),
        )
        take(model, ReportRead(at_us=at(0), agent=name, report=report))
    return until(model, 3)
