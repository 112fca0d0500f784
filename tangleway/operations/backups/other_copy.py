"""Looks for the original of a program before its backup is restored.

Two copies with the same key must never run at once, and a copy that is older than its original
lacks payments. The original is looked for at its old place on this machine, and at the addresses in
its settings. If it is switched off or out of reach, nothing is found.
"""

import asyncio
from collections.abc import Iterable
from contextlib import aclosing, closing, suppress
from http.client import HTTPException
from pathlib import Path

from ledger_core import ZERO, Kind, Records, TanglewayError, UnavailableError, log_key
from tangleway.basics.http_requests import HttpRequester
from tangleway.node import LedgerClient, Transaction
from tangleway.node.audit import open_log
from tangleway.node.store import has_ledger
from tangleway.operations.folders.in_use import is_journal_in_use, is_ledger_in_use
from tangleway.operations.folders.program_files import ItemKind, OwnedProgram
from tangleway.runtime import (
    Advert,
    BrokerNews,
    News,
    ReceiptFolder,
    SystemClock,
    latest_first,
    watch_network,
)
from tangleway.settings import KeyFileError, read_key

ANSWER_S = 2.0
"""How long a node, broker or page may take to answer before it counts as switched off. [s]"""

KIOSK_HEADER = "Content-Security-Policy", "form-action 'self'; frame-ancestors 'none'"
"""A header of all pages of a kiosk, and a part of its value. A web server in front of a stopped
kiosk answers without it."""


async def sign_of_life(program: OwnedProgram) -> str:
    """Return what shows that a program is running; empty if nothing does."""
    for journal in filter(is_journal_in_use, program.paths(ItemKind.JOURNAL)):
        return f"{journal} is in use"
    for ledger in filter(is_ledger_in_use, program.paths(ItemKind.LEDGER)):
        return f"{ledger} is in use"

    if bool(program.page) and await asyncio.to_thread(_is_kiosk_at, program.page):
        return f"its page answers at {program.page}"
    is_own_node = program.paths(ItemKind.LEDGER) and not program.account
    if is_own_node and program.node and await _is_node_online(program):
        return f"its node answers at {program.node}"
    if program.account and await _is_advertised(program):
        return "it is online on its broker"
    return ""


def later_records(program: OwnedProgram, copy: Path, *, receipts: Iterable[Path]) -> int:
    """Return how many records a program's ledger is known to have beyond its copy.

    Args:
        program: A program with a ledger.
        copy: The ledger in the backup.
        receipts: Folders with receipts, which prove the size of a ledger that is lost.
    """
    (original,) = program.paths(ItemKind.LEDGER)
    with closing(open_log(copy)) as log:
        copied = log.size
        digest = log.digest_before(log.size)

    sizes = [copied]
    if has_ledger(original):
        with suppress(TanglewayError), closing(open_log(original)) as log:  # It may be damaged.
            if log.size > copied and (log.first > copied or log.digest_before(copied) == digest):
                sizes.append(log.size)
    own_log = program.own_log if program.account else (program.network, program.node_key)
    network, node_key = own_log or ("", "")
    if node_key:
        signer = log_key(network, bytes.fromhex(node_key))
        latest = filter(None, (ReceiptFolder(folder).latest() for folder in receipts))
        sizes += [each.position + 1 for each in latest if each.note.signatures_of(signer)]
    return max(sizes) - copied


async def later_payments(program: OwnedProgram, *, since_us: int, key_files: Iterable[Path]) -> int:
    """Return how many sales and own records of an agent the ledger has since a given time.

    Args:
        key_files: The keys in its backup, one of which a private ledger needs.

    Raises:
        UnavailableError: The node is offline.
    """
    account = bytes.fromhex(program.account)
    count = 0
    async with _client(program) as client:
        for file in key_files:
            with suppress(KeyFileError):
                client.prove(read_key(file))
        await client.info()
        async for transaction in latest_first(client, account):
            assert isinstance(transaction, Transaction), "the client returns the ledger's time"
            if transaction.at_us <= since_us:
                break
            count += _is_agents_work(transaction.record, account)
    return count


def _is_agents_work(record: Records, account: bytes) -> bool:
    """Return whether a record of an account shows that its agent has run.

    Anybody can send it money, but a toll is a transfer that names the agreed terms.
    """
    if record["kind"] == Kind.TRANSFER and record["digest"].tobytes() != ZERO:
        return True
    return bool(record["kind"] == Kind.SETTLE or record["issuer"].tobytes() == account)


def _client(program: OwnedProgram) -> LedgerClient:
    return LedgerClient(program.node, node_key=bytes.fromhex(program.node_key), timeout_s=ANSWER_S)


async def _is_node_online(program: OwnedProgram) -> bool:
    with suppress(UnavailableError):
        if program.node_key:
            async with _client(program) as client:
                return bool(await client.info())
    return False


async def _is_advertised(program: OwnedProgram) -> bool:
    """Return whether a broker has an agent's advert and says that it is online.

    The advert of a crashed agent stays, but its last will says that it is offline.
    """
    advertised = set[tuple[str, str]]()
    online = set[tuple[str, str]]()
    watch = watch_network(program.broker, network=program.network, hears_telemetry=False)
    with suppress(TimeoutError, TanglewayError):
        async with asyncio.timeout(ANSWER_S), aclosing(watch):
            async for news in watch:
                if isinstance(news, Advert) and news.public_key.hex() == program.account:
                    advertised.add((news.role, news.agent))
                elif isinstance(news, News) and news.fields.get("online"):
                    online.add((news.role, news.agent))
                if advertised & online or (isinstance(news, BrokerNews) and not news.is_up):
                    break
    return bool(advertised & online)


def _is_kiosk_at(address: str) -> bool:
    requester = HttpRequester(
        SystemClock().now_us, follows_redirects=True, timeout_s=ANSWER_S, is_direct=True
    )
    try:
        page = requester.request(address)
    except (OSError, HTTPException, ValueError):
        return False
    name, part = KIOSK_HEADER
    return part in page.headers.get(name, "")
