"""One process that keeps many connections to a port on loopback, for a limited time.

`python -m tests.integration.support.flood PORT KEY CONNECTIONS SECONDS HABIT…` gives the habits to
the connections in turn. It prints one line when they are open, and the number of requests at its
end.
"""

import asyncio
import os
import sys
import time
from contextlib import suppress
from functools import cache
from itertools import count, cycle
from random import choice, randrange

import zmq

from ledger_core import RECORD_SIZE, KeyPair, transfer
from tangleway.basics.connections import allow_many_files
from tangleway.negotiation import Accept, Cfp, Envelope, Needs, Propose, Service, seal, unseal
from tangleway.negotiation.messages import attach_ticket, detach_ticket
from tangleway.node.protocol import (
    AskAccount,
    AskHistory,
    AskHold,
    AskInfo,
    AskTips,
    AskTransaction,
    SubmitRecords,
    encode,
)
from tangleway.runtime import SystemClock
from tangleway.runtime.links.zmq_transport import prepare_to_connect

HOST = "127.0.0.1"
SOURCE = "127.0.0.2"
"""The flood's own address; honest buyers have `HOST`."""

TREASURY_PAIR = KeyPair.from_seed(bytes([7] * 32))
TREASURY = TREASURY_PAIR.public_key
"""An account with a long history, see `live_node`."""

NUMBERS = count(1)
"""Numbers the requests, and so counts them."""


def now_us():
    return time.time_ns() // 1_000


# Connections that speak ZeroMQ. A habit returns the next message, given the latest answer.


def idle(_key, _answer):
    return None


def questions(key, _answer):
    return [encode(AskAccount(request=next(NUMBERS), public_key=key.public_key))]


def varied_questions(key, _answer):
    """Ask what a purchase asks, and only after each answer."""
    number, unknown = next(NUMBERS), os.urandom(32)
    kinds = [
        AskAccount(request=number, public_key=key.public_key),
        AskHistory(request=number, public_key=key.public_key),
        AskHold(request=number, id=unknown),
        AskInfo(request=number, knows_privacy=True),
        AskTips(request=number, knows_privacy=True),
        AskTransaction(request=number, id=unknown),
    ]
    return [encode(choice(kinds))]


def histories(_key, _answer):
    return [encode(AskHistory(request=next(NUMBERS), public_key=TREASURY, limit=256))]


def records(key, _answer):
    number, nothing = next(NUMBERS), bytes(32)
    record = transfer(
        key,
        network=7,
        parents=(nothing, nothing),
        target=TREASURY,
        amount=number,
        sequence=0,
        issued_at=now_us(),
        valid_for=60,
    )
    return [encode(SubmitRecords(request=number)), record.tobytes() * 16]


ACCOUNTS = [KeyPair.from_seed(b"%32d" % number) for number in range(1_000)]
"""The flood's own accounts; the test opens them."""


@cache
def orphans_of(number):
    """Return eight records of an account, correctly signed, but with unknown parents."""
    common = {"network": 7, "parents": (b"a" * 32, b"b" * 32), "target": TREASURY, "amount": 1}
    return b"".join(
        transfer(
            ACCOUNTS[number], sequence=sequence, issued_at=now_us(), valid_for=600, **common
        ).tobytes()
        for sequence in range(100, 108)
    )


def accounts_records(_key, _answer):
    """Name another account each time, so that every submission has a lane and a turn of its own."""
    number = next(NUMBERS)
    return [encode(SubmitRecords(request=number)), orphans_of(randrange(len(ACCOUNTS)))]


def accounts_singles(key, answer):
    """Send only the first of these records, so that it is as small as an honest payment."""
    header, orphans = accounts_records(key, answer)
    return [header, orphans[:RECORD_SIZE]]


def junk(_key, _answer):
    next(NUMBERS)
    return [os.urandom(300)]


def sealed(key, body, dialogue, number):
    next(NUMBERS)
    until_us = now_us() + 10_000_000
    return seal(
        key,
        Envelope(
            dialogue=dialogue, number=number, sender=key.public_key, reply_by_us=until_us, body=body
        ),
    )


def released_calls(key, _answer, **more):
    call = Cfp(service=Service.CHARGE, needs=Needs(energy_wh=10, power_w_max=11_000), **more)
    return [sealed(key, call, os.urandom(16), 0)]


def calls(key, _answer):
    return released_calls(key, None, returns_offer=True)


def agreements(key, answer):
    frame, ticket = detach_ticket(answer[0]) if answer else (b"", b"")
    if not frame or not isinstance((offer := unseal(frame)).body, Propose):
        return calls(key, None)
    acceptance = Accept(terms_digest=offer.body.terms.digest())
    return [attach_ticket(sealed(key, acceptance, offer.dialogue, 1), ticket)]


def accounts_agreements(key, answer):
    """Do the same with a key of `ACCOUNTS`, which has the smallest stake."""
    return agreements(key, answer)


ZMQ_HABITS = {
    each.__name__: each
    for each in (
        idle,
        questions,
        varied_questions,
        histories,
        records,
        accounts_records,
        accounts_singles,
        junk,
        released_calls,
        calls,
        agreements,
        accounts_agreements,
    )
}

WAITS_FOR_ANSWERS = {
    varied_questions,
    accounts_singles,
    agreements,
    accounts_agreements,
}
"""These send one message at a time, like honest buyers. All others send as fast as they can."""

NEVER_READS = {histories}


async def speak_zmq(port, server_key, habits, opened):
    """Use one connection for each habit, until cancelled."""
    context = zmq.Context()
    context.max_sockets = len(habits) + 1
    lines = []
    for habit, account in zip(habits, cycle(ACCOUNTS)):
        line = context.socket(zmq.DEALER)
        line.sndhwm = line.rcvhwm = 4
        prepare_to_connect(line, f"tcp://{HOST}:{port}", server_key)
        line.connect(f"tcp://{SOURCE}:0;{HOST}:{port}")
        lines.append((line, account if habit is accounts_agreements else KeyPair.generate(), habit))
    opened.set()

    sent_s = dict.fromkeys((line for line, _, _ in lines), 0.0)
    while True:
        is_busy = False
        for line, key, habit in lines:
            events, answer = line.get(zmq.EVENTS), None
            if events & zmq.POLLIN and habit not in NEVER_READS:
                answer = line.recv_multipart()
            waits = habit in WAITS_FOR_ANSWERS and time.monotonic() < sent_s[line] + 2
            if events & zmq.POLLOUT and (answer or not waits) and (frames := habit(key, answer)):
                line.send_multipart(frames, zmq.NOBLOCK)
                sent_s[line], is_busy = time.monotonic(), True
        await SystemClock().sleep(0.001 if is_busy else 0.05)


# Plain connections. A habit uses one until it ends; then another is opened.

PAGE = b"GET /at/mill/%d HTTP/1.1\r\nHost: 127.0.0.1:%d\r\n%s\r\n"


OTHER_PLACES = range(3, 202)
"""The outlets that a large site has besides the honest buyers' two."""


async def silent(reader, _writer, _port):
    next(NUMBERS)
    await reader.read()


async def unfinished_forms(reader, writer, _port):
    next(NUMBERS)
    writer.write(b"POST /card HTTP/1.1\r\nHost: here\r\nContent-Length: 99\r\n\r\ncode=")
    await reader.read()


async def pages(reader, writer, port, place_for=lambda _: 1):
    while True:
        writer.write(PAGE % (place_for(next(NUMBERS)), port, b""))
        headers = (await reader.readuntil(b"\r\n\r\n")).lower()
        await reader.readexactly(int(headers.partition(b"content-length:")[2].split()[0]))


async def single_pages(reader, writer, port):
    next(NUMBERS)
    writer.write(PAGE % (1, port, b"Connection: close\r\n"))
    await reader.read()


def real_place(number):
    return OTHER_PLACES[number % len(OTHER_PLACES)]


def invented_place(number):
    return OTHER_PLACES.stop + number


async def real_places(reader, writer, port):
    await pages(reader, writer, port, real_place)


async def invented_places(reader, writer, port):
    await pages(reader, writer, port, invented_place)


async def abandoned_pages(reader, writer, port):
    """Give up on each page after a second, so that its request waits without a connection."""
    async with asyncio.timeout(1):
        await real_places(reader, writer, port)


async def unknown_stations(reader, writer, _port):
    writer.write(
        b"GET /ocpp/CP-%d HTTP/1.1\r\nHost: here\r\nUpgrade: websocket\r\n" % next(NUMBERS)
        + b"Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
        + b"Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"
    )
    await reader.read()


PLAIN_HABITS = {
    each.__name__: each
    for each in (
        silent,
        unfinished_forms,
        pages,
        single_pages,
        real_places,
        invented_places,
        abandoned_pages,
        unknown_stations,
    )
}


async def keep_connecting(port, habit, opened):
    """Keep one connection open, until cancelled."""
    while True:
        with suppress(OSError, asyncio.IncompleteReadError):
            reader, writer = await asyncio.open_connection(HOST, port, local_addr=(SOURCE, 0))
            opened.set()
            try:
                await habit(reader, writer, port)
            finally:
                writer.transport.abort()


async def flood(port, server_key, names, seconds):
    """Give each name's habit to one connection, and use them all for some seconds."""
    plain = [(PLAIN_HABITS[name], asyncio.Event()) for name in names if name in PLAIN_HABITS]
    tasks = [asyncio.create_task(keep_connecting(port, *each)) for each in plain]
    opened = [event for _, event in plain]
    if habits := [ZMQ_HABITS[name] for name in names if name not in PLAIN_HABITS]:
        opened.append(asyncio.Event())
        tasks.append(asyncio.create_task(speak_zmq(port, server_key, habits, opened[-1])))

    for event in opened:
        await event.wait()
    os.write(1, b"open\n")
    failed, _ = await asyncio.wait(tasks, timeout=seconds, return_when=asyncio.FIRST_COMPLETED)
    for task in failed:
        task.result()
    os.write(1, b"%d\n" % (next(NUMBERS) - 1))
    os._exit(0)  # Closing thousands of sockets one by one takes seconds.


if __name__ == "__main__":
    allow_many_files()
    port, key, connections, seconds, *habits = sys.argv[1:]
    names = [name for name, _ in zip(cycle(habits), range(int(connections)))]
    asyncio.run(flood(int(port), bytes.fromhex(key), names, float(seconds)))
