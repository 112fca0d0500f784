"""An owner's year with a site, a car park and a kiosk ends with equal books.

The year has an upgrade, a lost machine, an older copy of the kiosk, a full disk, stolen keys, and a
refund in January for a stay in December. All programs are real processes. The disk is a tmpfs that
only the year's own processes can see, so this module runs as a program. No clock is changed: the
stay of New Year's Eve is dated back in the car park's journal, and on its receipt.
"""

import asyncio
import csv
import datetime as dt
import shutil
import sqlite3
import subprocess
import sys
from contextlib import closing
from decimal import Decimal
from pathlib import Path

import pytest

from ledger_core import TOKEN, KeyPair
from tangleway.kiosk import stored_gaps
from tangleway.operations.folders.network_folder import KnownNetwork
from tangleway.settings import write_key
from tangleway.wallet import encode_address
from tests.integration.support.full_disk import fill
from tests.integration.support.whole_site import released_sources
from tests.support.manual_pages import ROOT
from tests.support.patience import until
from tests.support.processes.forked_process import template
from tests.support.processes.owners_business import START_KIOSK, START_SITE, Shop, new_shop

RELEASE = "d4799dc2"
"""The version with which the year begins."""

CARD, KIOSK_MONEY, STOLEN = 20 * TOKEN, 100 * TOKEN, TOKEN // 1_000
"""The visitor's card, the kiosk's account at first, and what the thief takes. [base units]"""

START_PARK = "tangleway parking square.toml"

PARK = """
name = "square"
network = "pilot"
key_file = "square.key"
position_m = [0, 0]
bays = 2
broker = {{ url = "mqtt://127.0.0.1:{broker}" }}

[pricing]
published = true
tariff.elements = [
    {{ kind = "flat", price = "0.50" }},
    {{ kind = "time", price = "1" }},
    {{ kind = "parking_time", price = "1" }},
]

"""


def start_all(shop: Shop) -> None:
    for command in (START_SITE, START_PARK, START_KIOSK):
        if command.split()[1] not in shop.running:
            shop.start(command)


def node_options(shop: Shop) -> str:
    node = KnownNetwork.read(shop.folder / "data").node
    return f"--network pilot --node {node.endpoint} --node-key {node.key.hex()}"


def balance(shop: Shop, key_file: str) -> int:
    return shop.ask(f"tangleway wallet show --key-file {key_file} {node_options(shop)}")["balance"]


def cards(shop: Shop) -> dict[str, int]:
    return shop.ask("tangleway kiosk cards kiosk.toml")


def export(shop: Shop, settings: str, options: str = "") -> list[dict[str, str]]:
    table = shop.do(f"tangleway sessions export --data {settings} --format csv {options}")
    return list(csv.DictReader(table.splitlines()))


def total(rows: list[dict[str, str]], column: str) -> int:
    return round(sum(Decimal(row[column] or 0) for row in rows) * TOKEN)


def open_shop(shop: Shop) -> str:
    """Set up all three programs, and return the code of a visitor's card."""
    shop.start(START_SITE)
    ledger = (shop.folder / "data/agents.toml").read_text().replace('"policy', '"data/policy')
    (shop.folder / "square.toml").write_text(PARK.format(**shop.ports) + ledger)
    write_key(shop.folder / "square.key", KeyPair.generate())
    shop.add_kiosk(f"square@{shop.key('square.key').hex()[:12]}")
    start_all(shop)
    return shop.new_card(CARD // TOKEN)


def upgrade(shop: Shop) -> None:
    shop.sources = None
    shop.do("tangleway backup . -o ../before-upgrade")
    shop.stop()
    start_all(shop)


def lose_the_machine(shop: Shop, backup: Path, disk: Path) -> None:
    shop.do(f"tangleway backup site.toml square.toml kiosk.toml -o {backup}")
    shop.stop()
    shutil.rmtree(shop.folder)
    shop.folder = disk
    shop.do(f"tangleway restore {backup} --to mill")
    shop.folder = disk / "mill"
    start_all(shop)


def lose_the_kiosks_journal(shop: Shop, backup: Path, code: str) -> int:
    """Sell once more, then go on with the kiosk's older copy; return the owner's loss."""
    asyncio.run(shop.charge(code))
    owed = cards(shop)["owed"]
    shop.stop("kiosk")
    for file in (shop.folder / "kiosk-data").glob("journal.db*"):
        file.unlink()
    assert "journal.db is missing" in shop.refusal(START_KIOSK)

    shop.do(f"tangleway restore {backup} --to .")
    shop.start(START_KIOSK)

    (gap,) = stored_gaps(shop.folder / "kiosk-data")
    assert gap.statement() in shop.log("kiosk")
    assert cards(shop)["owed"] - owed == gap.spent > 0
    return gap.spent


async def fill_the_disk_during_a_charge(shop: Shop, disk: Path, code: str) -> None:
    async with shop.charging(code):

        def has_a_program_ended() -> bool:
            fill(disk)
            return any(each.poll() is not None for each in shop.running.values())

        await until(has_a_program_ended, "the end of a program on a full disk")
        await asyncio.to_thread(shop.stop)
        (disk / "other").unlink()
        await asyncio.to_thread(start_all, shop)


def replace_stolen_keys(shop: Shop) -> None:
    """A thief has copied the folder, and has used the site's key. The kiosk keeps running."""
    thief = encode_address(KeyPair.generate().public_key, network="pilot")
    options = f"--key-file data/charger.key {node_options(shop)}"
    shop.do(f"tangleway wallet send {thief} {STOLEN / TOKEN} {options}")

    shop.do("tangleway key treasury data")
    shop.do("tangleway key site square.toml")
    shop.stop("charger")
    shop.do("tangleway key site site.toml")
    start_all(shop)


def date_back_the_stay(shop: Shop) -> dt.date:
    """Stop the car park, and move its sale to the last New Year's Eve; return that day."""
    shop.stop("parking")
    eve = dt.datetime(dt.datetime.now(dt.UTC).year - 1, 12, 31, 12, tzinfo=dt.UTC)
    times = {"at": round(eve.timestamp() * 1e6), "text": f"{eve.isoformat()} UTC"}
    with closing(sqlite3.connect(shop.folder / "journal.db")) as journal, journal:
        journal.execute(
            "UPDATE dialogue SET opened_at_us = :at, changed_at_us = :at WHERE paid > 0", times
        )

    def date_back_the_receipt() -> int:
        with closing(sqlite3.connect(shop.folder / "kiosk-data/receipts/issued.db")) as book, book:
            return book.execute(
                "UPDATE document SET dated_us = :at, dated = :text, started = :text, ended = :text"
                " WHERE service = 'park'",
                times,
            ).rowcount

    asyncio.run(until(date_back_the_receipt, "the stay's receipt"))
    return eve.date()


def refund_in_january(shop: Shop, eve: dt.date) -> None:
    december = export(shop, "square.toml", f"--until {eve}")
    (stay,) = december
    shop.do(
        f"tangleway gate refund {stay['session']} --amount 0.25 --reason late --config square.toml"
    )
    shop.stop("kiosk")
    shop.start(START_KIOSK)  # It looks for refunds at its start, and then once a minute.
    asyncio.run(until(lambda: asyncio.to_thread(lambda: cards(shop)["refunded"] > 0), "a refund"))

    assert export(shop, "square.toml", f"--until {eve}") == december
    (refund,) = export(shop, "square.toml", f"--since {eve + dt.timedelta(1)}")
    assert (refund["kind"], refund["given back"]) == ("refund", "0.25")


def debts_and_payments(shop: Shop) -> list[tuple[int, int | None]]:
    """Return the old debt that the kiosk has borne itself in each charge, and what it has paid."""
    with closing(sqlite3.connect(shop.folder / "kiosk-data/journal.db")) as journal:
        return journal.execute("SELECT own_debt, paid FROM kiosk_part").fetchall()


def compare_the_books(shop: Shop, *, lost: int) -> None:
    rows = [*export(shop, "site.toml"), *export(shop, "square.toml")]
    earned = total(rows, "tokens") - total(rows, "given back")
    book, supply = cards(shop), shop.ask("tangleway ledger supply data")
    receipts = [*shop.folder.glob("data/receipts/*.json"), *shop.folder.glob("receipts/*.json")]

    assert balance(shop, "data/charger.key") + balance(shop, "square.key") + STOLEN == earned
    assert KIOSK_MONEY - book["account"] == earned
    assert CARD - book["owed"] + lost == earned, (book, lost, rows, debts_and_payments(shop))
    assert (book["sum_holds"], book["is_covered"], book["held"]) == (True, True, 0)
    assert (supply["circulating"], supply["held"]) == (KIOSK_MONEY, 0)
    assert len(receipts) == sum(row["kind"] != "refund" for row in rows)
    for receipt in receipts:
        shop.do(f"tangleway receipt verify {receipt} --policy data/policy.toml")
    shop.do("tangleway ledger verify data")
    sys.stdout.write(f"equal books: {len(receipts)} sales for {earned} base units\n")


def play_the_year(folder: Path) -> None:
    backup, disk = folder / "backup", folder / "disk"
    with new_shop(folder / "first machine") as shop:
        shop.sources = folder / "sources"
        code = open_shop(shop)
        asyncio.run(shop.charge(code))
        upgrade(shop)
        lose_the_machine(shop, backup, disk)
        lost = lose_the_kiosks_journal(shop, backup, code)
        asyncio.run(fill_the_disk_during_a_charge(shop, disk, code))
        asyncio.run(shop.park(code))
        eve = date_back_the_stay(shop)
        replace_stolen_keys(shop)
        asyncio.run(shop.charge(code))
        refund_in_january(shop, eve)
        compare_the_books(shop, lost=lost)


@pytest.mark.slow
def test_accounts_reconcile_after_a_year_with_upgrade_restores_and_stolen_keys(
    tmp_path: Path,
) -> None:
    released_sources(RELEASE, tmp_path / "sources")

    (tmp_path / "disk").mkdir()
    mounted = ["unshare", "-rm", "sh", "-c", 'mount -t tmpfs -o size=96m tmpfs "$0" && exec "$@"']
    mounted.append(str(tmp_path / "disk"))
    if not shutil.which("unshare") or subprocess.run([*mounted, "true"], check=False).returncode:
        pytest.skip("this machine lets no user mount a small disk: allow user namespaces")

    program = [sys.executable, "-m", "tests.integration.sites.test_owners_year", str(tmp_path)]
    done = subprocess.run(
        [*mounted, *program], cwd=ROOT, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    assert "equal books" in done.stdout


if __name__ == "__main__":
    try:
        play_the_year(Path(sys.argv[1]))
    finally:
        template().close()
