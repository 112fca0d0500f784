"""The table of limits on everything that a stranger can get for free.

There are no fees, so each scarce thing needs a limit: disk space, memory, places in a queue. A
limit for each step is worthless if the number of steps is free. So each row names whom it counts,
over which time, and from which fixed point.

The code takes its numbers from here, and the tables in `docs/reference/limits.md` are generated
from `LIMITS`. If a setting changes a limit, the row has its default.
"""

from typing import Literal, NamedTuple

Guard = Literal["node", "till", "seller", "kiosk", "car"]
"""The programs that enforce limits."""

AT_ONCE = "at the same time"


class Limit(NamedTuple):
    """A row of the table."""

    guard: Guard
    most: int
    """The limit itself: a count, base units or bytes."""
    what: str
    """The limited thing. `{count}`, `{tokens}` or `{megabytes}` stands for the number."""
    whom: str
    """Whose use is added up: each account or connection separately, or "all" together."""
    counted: str
    """Over which time it is counted, and from which fixed point."""
    why: str
    """Why the limit is needed, or why this number is enough."""
    beyond: str
    """What happens beyond the limit, and what the refused side reads."""


LIMITS: list[Limit] = []
"""All rows, in the order of this file."""


def _row(guard: Guard, most: int, what: str, **texts: str) -> Limit:
    """Create a limit, and append it to `LIMITS`."""
    limit = Limit(guard, most, what, **texts)
    LIMITS.append(limit)
    return limit


LANE_RECORDS = _row(
    "node",
    8_192,
    "{count} waiting transactions (`lane_records`)",
    whom="an issuer on a connection",
    counted=AT_ONCE,
    why="Two full submissions keep the node busy.",
    beyond="`RATE_LIMITED`",
)
ROOM_RECORDS = _row(
    "node",
    65_536,
    "{count} waiting transactions (`room_records`)",
    whom="all; the last quarter is for issuers with none, and half of it for connections with few",
    counted=AT_ONCE,
    why="They take up to 64 MiB.",
    beyond="`BUSY`",
)
FEW_RECORDS = _row(
    "node",
    8,
    "{count} waiting transactions that may use the last eighth of that room",
    whom="a connection",
    counted=AT_ONCE,
    why="A flood on a thousand connections must leave room for a car.",
    beyond="`BUSY`",
)
CONNECTION_QUESTIONS = _row(
    "node",
    1_024,
    "{count} waiting questions",
    whom="a connection",
    counted=AT_ONCE,
    why="All sessions of a large car park may ask at once.",
    beyond="`TOO_MANY_QUESTIONS`",
)
ROOM_QUESTIONS = _row(
    "node",
    4_096,
    "{count} waiting questions",
    whom="all",
    counted=AT_ONCE,
    why="They take up to 16 MiB.",
    beyond="Each connection may still have four small ones; the client repeats the others.",
)
WAITING_ASKERS = _row(
    "node",
    2_000,
    "{count} connections with waiting questions",
    whom="all; accounts with a stake, and the addresses of other connections, take turns",
    counted=AT_ONCE,
    why="Their small questions take up to 16 MB.",
    beyond="The account or address with the most loses its latest one, which asks again.",
)
PROVED_KEYS = _row(
    "node",
    131_072,
    "{count} further keys that clients of a private ledger have proved",
    whom="all",
    counted=AT_ONCE,
    why="They take about 20 MB.",
    beyond="The client that has not asked for the longest time proves its keys again.",
)
UNREAD_REPLIES = _row(
    "node",
    8_192,
    "{count} small replies for connections that do not read",
    whom="all",
    counted=AT_ONCE,
    why="They take up to 8 MiB: a longer one counts once for each KiB.",
    beyond="The oldest is dropped, like each large one; the client asks again.",
)
NODE_CONNECTIONS = _row(
    "node",
    65_000,
    "{count} connections, or 256 fewer than the files that the process may open",
    whom="all",
    counted=AT_ONCE,
    why="The ledger needs files, too.",
    beyond="The address with the most loses its oldest ones, which reconnect.",
)
FREE_ACCOUNTS = _row(
    "node",
    50_000,
    "{count} new accounts (`accounts_per_day`)",
    whom="all",
    counted="in each 24 hours from the node's start",
    why="An account takes memory forever.",
    beyond="Each needs a stake.",
)
FREE_HOLDS = _row(
    "node",
    100_000,
    "{count} open holds (`open_holds`)",
    whom="all",
    counted=AT_ONCE,
    why="A hold takes memory until it is closed.",
    beyond="Each hold below 0.01 tokens needs a stake.",
)
STAKED_HOLDS = _row(
    "node",
    100_000,
    "{count} further open holds",
    whom="all",
    counted=AT_ONCE,
    why="Holds can stay open forever, while stakes return every five minutes.",
    beyond="A stake allows only one hold below 0.01 tokens in each 24 hours.",
)
FREE_PAYLOAD_BYTES = _row(
    "node",
    250_000_000,
    "{megabytes} of payloads (`payload_bytes_per_day`), or a quarter of `budget_bytes`",
    whom="all",
    counted="in each 24 hours from the node's start",
    why="A flood would displace the payloads of others.",
    beyond="Each needs a stake.",
)
STAKE = _row(
    "node",
    100_000,
    "one transaction that needs a stake for each {tokens} of the balance",
    whom="an account",
    counted="in each 5 minutes, by the balance at their start",
    why="Keys are free, but money is in only one account at a time.",
    beyond="`BUSY`",
)
LENT_STAKES = _row(
    "node",
    200,
    "{count} further stakes, or as many as it has, for the first eight transactions of fresh"
    " accounts",
    whom="the account that first paid them",
    counted="like its own stakes",
    why="A session's or trip's account has no stake, but a till pays anybody. Payloads get none.",
    beyond="`BUSY`",
)
DISK_KEPT_FREE = _row(
    "node",
    1_000_000_000,
    "no payloads beyond `budget_bytes`, or in the disk's last fifth (at most {megabytes})",
    whom="all",
    counted="measured each second",
    why="Payments need the rest.",
    beyond="`BUSY`",
)
FULL_DISK_RECORDS = _row(
    "node",
    10_000,
    "{count} transactions, once half of that last part of the disk is used",
    whom="all",
    counted="in each 24 hours from the node's start",
    why="One base unit, paid back and forth, would fill the rest within a minute.",
    beyond="Each needs a stake, unless it closes a hold.",
)

TILL_CONNECTION_REQUESTS = _row(
    "till",
    4,
    "{count} waiting requests",
    whom="a connection",
    counted=AT_ONCE,
    why="A car uses a new connection for each request.",
    beyond="No answer; a car asks again.",
)
TILL_PURCHASES = _row(
    "till",
    64,
    "{count} waiting purchases, and returns that do not begin with a valid trip token",
    whom="all; accounts take turns, and all requests without money count as one",
    counted=AT_ONCE,
    why="Each needs the node, and up to 200 signatures.",
    beyond="The account with the most gets no answer to its latest, and asks again.",
)
TILL_RETURNS = _row(
    "till",
    500,
    "{count} waiting returns that begin with a valid trip token",
    whom="all; those worth a whole trip token take turns with smaller ones",
    counted=AT_ONCE,
    why="Change is cheap, and its money comes back. To keep trips out takes 250 whole trip tokens.",
    beyond="The kind with the most gets no answer to its latest, and asks again.",
)
TILL_REQUESTS = _row(
    "till",
    1_000,
    "{count} waiting requests",
    whom="all",
    counted=AT_ONCE,
    why="They take up to 64 MB.",
    beyond="No answer; a car asks again.",
)

AGENT_CONNECTIONS = _row(
    "seller",
    10_000,
    "{count} connections, or half of the files that the process may open",
    whom="all",
    counted=AT_ONCE,
    why="The journal and the devices need files, too.",
    beyond="The address with the most loses its oldest ones. Sales with money on hold are spared.",
)
STATION_HANDSHAKES = _row(
    "seller",
    2_000,
    "{count} connections at the OCPP port that are no known station's, or an eighth of the files",
    whom="all",
    counted="for ten seconds from their start",
    why="A station names itself at once.",
    beyond="The address with the most loses its oldest ones.",
)
STRANGERS_LOG_LINES = _row(
    "seller",
    20,
    "{count} log lines of one kind about refused strangers",
    whom="all",
    counted="in each minute of the clock",
    why="A flood would fill the disk.",
    beyond="The next line has their number in `left_out`.",
)
WAITING_FRAMES = _row(
    "seller",
    2_000,
    "{count} waiting messages that belong to no agreement; beyond 32, one of each connection",
    whom="all; addresses take turns",
    counted=AT_ONCE,
    why="Running sales come first.",
    beyond="The address with the most loses its latest; the buyer sends it again.",
)
OFFERS_WITHOUT_TICKETS = _row(
    "seller",
    500,
    "{count} offers to buyers without `returns_offer`",
    whom="all of them",
    counted="for ten seconds from an offer",
    why="They cannot return an offer. Other buyers do, and need no room.",
    beyond="The connection with the most loses its oldest offer.",
)
OFFERS_TO_PARKED_CARS = _row(
    "seller",
    500,
    "{count} answers to cars inside a car park",
    whom="all; cars without a recorded stay count as one",
    counted="for ten seconds from an answer",
    why="An answer may open the exit, or fix a debt.",
    beyond="The session with the most loses its oldest answer.",
)
BUYER_DIALOGUES = _row(
    "seller",
    20,
    "{count} agreements before a delivery",
    whom="an account, and a connection",
    counted=AT_ONCE,
    why="A kiosk may buy at all outlets at once.",
    beyond='"this buyer has too many agreements"',
)
SELLER_DIALOGUES = _row(
    "seller",
    1_000,
    "{count} agreements",
    whom="all",
    counted=AT_ONCE,
    why="No seller has that many cars nearby.",
    beyond="One without money on hold ends, first the oldest of the busiest connection.",
)
ACCOUNT_PLACE_MINUTES = _row(
    "seller",
    30,
    "{count} minutes for which places are kept without a fee",
    whom="an account",
    counted="in each 24 hours from the seller's start; a purchase gives them back",
    why="Enough for a drive through town, and for the usual wait after it.",
    beyond="The price holds, but the place is kept only once the minutes reach to the start.",
)
STRANGERS_PLACE_MINUTES = _row(
    "seller",
    120,
    "{count} such minutes of each place",
    whom="all accounts that have paid this seller less than 1 token",
    counted="likewise",
    why="Keys are free.",
    beyond="The same. Until then, the first car that starts gets the place.",
)
UNFUNDED_BUYERS = _row(
    "seller",
    100,
    "{count} buyers whose money has not arrived",
    whom="all",
    counted="for three minutes from the agreement",
    why="Each causes questions to the node.",
    beyond="The busiest connection loses its oldest one. In a crowd, new ones are refused.",
)
WAITING_CARS = _row(
    "seller",
    1_000,
    "{count} cars on the waiting list for outlets or bays",
    whom="all",
    counted="for ten minutes from a car's latest request",
    why="Each takes memory, and a silent one delays the cars behind it by two seconds.",
    beyond="Further cars are not called, but get any place that is free when they ask.",
)
WAITING_CANCELLATIONS = _row(
    "seller",
    100,
    "{count} waiting cancellations of sessions that have ended",
    whom="all",
    counted=AT_ONCE,
    why="Each may name a hold, and needs the journal.",
    beyond="No answer; the buyer sends it again.",
)

KIOSK_CONNECTIONS = _row(
    "kiosk",
    2_000,
    "{count} connections, or a quarter of the files that the process may open",
    whom="all",
    counted=AT_ONCE,
    why="The journal and the sellers need files, too.",
    beyond="The address or prepaid card with the most loses those that have waited longest.",
)
KIOSK_REQUESTS = _row(
    "kiosk",
    2_000,
    "{count} waiting requests",
    whom="all; addresses and prepaid cards take turns",
    counted=AT_ONCE,
    why="They keep their place after their connection is closed.",
    beyond="The longest lane's latest request gets HTTP 503.",
)
KIOSK_PRICE_QUESTIONS = _row(
    "kiosk",
    1_000,
    "{count} waiting questions for a price",
    whom="all; addresses take turns",
    counted=AT_ONCE,
    why="Each needs a seller's answer.",
    beyond="The address with the most is asked to try again soon.",
)
KIOSK_KEPT_PRICES = _row(
    "kiosk",
    1_000,
    "{count} stored prices and refusals",
    whom="all",
    counted=AT_ONCE,
    why="Anybody can invent outlets.",
    beyond="The oldest is asked for again.",
)
KIOSK_REFUSED_PURCHASES = _row(
    "kiosk",
    20,
    "{count} records of refused purchases",
    whom="a card",
    counted="until their forms have expired",
    why="A thousand empty cards then fill less than 100 MB.",
    beyond="The oldest is deleted.",
)
KIOSK_UNPAID_OUTLET_S = _row(
    "kiosk",
    50,
    "{count} seconds in which an outlet is in use for nothing",
    whom="all visitors",
    counted="in the last ten minutes, since its last charge",
    why="A visitor may be far away.",
    beyond="The outlet is bought only once a cable is plugged in.",
)
KIOSK_SHARED_FOR_EXITS = _row(
    "kiosk",
    1,
    "{count} purchase of `up_to` that its account keeps for exits, beyond what drivers have paid",
    whom="all cars inside whose sales have ended, unless by a restart of the kiosk",
    counted=AT_ONCE,
    why="A stranger can book a session and stop it, and gets the money back.",
    beyond="Other visitors may spend the rest of the account.",
)
ADDRESS_BANK_PAGES = _row(
    "kiosk",
    40,
    "{count} unpaid pages at the bank",
    whom="an address",
    counted=AT_ONCE,
    why="All visitors in a Wi-Fi share one address.",
    beyond="The oldest expires.",
)
BANK_PAGES = _row(
    "kiosk",
    200,
    "{count} unpaid pages at the bank",
    whom="all",
    counted=AT_ONCE,
    why="The kiosk asks the provider about each.",
    beyond="The address with the most loses its oldest ones.",
)
BANK_PAGE_ORDERS = _row(
    "kiosk",
    3,
    "{count} orders for a page at the bank",
    whom="all; addresses take turns",
    counted="in the last second",
    why="Payments need the provider's rate limit, too.",
    beyond="The visitor waits for a turn.",
)
BANK_CHECKS = _row(
    "kiosk",
    5,
    "{count} checks at the bank for visitors who reload a page",
    whom="all",
    counted="in the last second",
    why="They need that rate limit, too.",
    beyond="The page waits for the next regular check.",
)

KNOWN_ADVERTS = _row(
    "car",
    10_000,
    "{count} adverts",
    whom="all sellers",
    counted="until each expires",
    why="A city has hundreds of sellers.",
    beyond="Known sellers stay; new ones wait for room.",
)
ONLINE_AGENTS = _row(
    "car",
    1_000,
    "{count} agents of one role that are known to be online",
    whom="all",
    counted=AT_ONCE,
    why="Anybody can publish false states.",
    beyond="The car finds further sellers by their adverts.",
)
DAILY_LOSS = _row(
    "car",
    10_000_000,
    "{tokens} paid for nothing or left on hold (`purse.daily_loss_max`)",
    whom="all sellers that the car does not know",
    counted="for 24 hours from a payment; a hold until it is back",
    why="A false seller can use a new key each time.",
    beyond="The car buys only from sellers that it knows.",
)
FAILED_ATTEMPTS = _row(
    "car",
    3,
    "{count} failed tries",
    whom="all sellers",
    counted="from the start of a step",
    why="Each costs time and a drive.",
    beyond="One last try at a seller that has delivered before.",
)
FREE_ATTEMPTS = _row(
    "car",
    16,
    "{count} further chargers that agree, but deliver nothing",
    whom="all sellers",
    counted="from the start of a step",
    why="False adverts are free.",
    beyond="The same last try.",
)
LARGE_HOLDS = _row(
    "car",
    2,
    "{count} large holds that sellers keep without a delivery",
    whom="all sellers",
    counted="until the money is back",
    why="One may be a site that is offline.",
    beyond="An unknown charger only gets a trial.",
)
OPEN_TRIALS = _row(
    "car",
    8,
    "{count} further such holds, for trials at chargers",
    whom="all sellers",
    counted="likewise",
    why="Together they lock no more than one large hold.",
    beyond="The car charges only at sellers that it knows, and skips the step if there is none.",
)
