"""A buyer says what it has received and why its purchase has ended, and risks 80 messages."""

import re
import signal
from contextlib import suppress
from itertools import count

import pytest

from tangleway.runtime import SystemClock
from tests.integration.data_channels.data_bench import Cable
from tests.support.patience import beside, until
from tests.support.processes.node_process import ANN, NODE_PAIR, running_node
from tests.support.shares import slow_after

GRANT = 450_000
PER_MESSAGE = 1_000
"""[base units]"""


class Market:
    """A seller of the bench's channel, and the buyer `city`, who has money."""

    def __init__(self, bench, node, ledger):
        self.bench, self.node, self.ledger = bench, node, ledger
        self.city, self.seller, self.pause_s = bench.key("city"), None, 0.02

    def _start(self, verb, name, url, more):
        endpoint, key = self.node.ready["endpoint"], NODE_PAIR.public_key.hex()
        (self.bench.folder / f"{name}.toml").write_text(
            f'name = "{name}"\nnetwork = "street"\nkey_file = "{name}.key"\njournal = "{name}.db"\n'
            f'ledger = {{ endpoint = "{endpoint}", node_key = "{key}" }}\n'
            f'broker.url = "{url or self.bench.url}"\n{more}\n'
        )
        return self.bench.start(verb, "--config", f"{name}.toml")

    async def sell(self):
        seller = self._start("sell", "air", None, 'price = "1.00"')
        await seller.tells("publishing")
        self.seller = seller

    async def feed(self):
        for number in count():
            with suppress(OSError):
                self.seller.say(number)
            await SystemClock().sleep(self.pause_s)

    def buy(self, messages, *, name="city", url=None):
        more = f'channel = "{self.bench.channel}"\nmessages = {messages}'
        return self._start("buy", name, url, more)

    async def paid_messages(self):
        return (GRANT - (await self.ledger.account(self.city.public_key)).balance) / PER_MESSAGE


@pytest.fixture
async def market(bench):
    async with running_node(bench.folder) as node, node.client() as ledger:
        market = Market(bench, node, ledger)
        for number, key_pair in enumerate((bench.key_pair, market.city)):
            (answer,) = await ledger.submit(node.pay(ANN, key_pair, sequence=number, amount=GRANT))
            assert answer.is_accepted
        await market.sell()
        async with beside(market.feed()):
            yield market


def summary(buyer):
    return int(re.search(r"tangleway: (\d+) messages? for", buyer.err)[1])


async def test_lack_of_money_is_named_and_a_purchase_that_works_warns_of_nothing(market):
    market.bench.key("poor")
    poor, buyer = market.buy(10, name="poor"), market.buy(30)
    assert (await poor.ended(), "this account lacks the money" in poor.err) == (4, True), poor.err
    assert (await buyer.ended(), len(buyer.lines)) == (0, 30), buyer.err
    assert buyer.err == "tangleway: 30 messages for 0.03 tokens\n"


@pytest.mark.parametrize("is_short", slow_after(1, [False, True]), ids=["long", "short"])
async def test_buyer_that_loses_the_broker_pays_for_at_most_80_further_messages(market, is_short):
    market.pause_s = 0.1 if is_short else 0.05
    async with Cable(market.bench.port).laid() as cable:
        buyer = market.buy(300, url=cable.url)
        await until(lambda: len(buyer.lines) >= 20, "the first messages")
        cable.pull()
        if is_short:
            await SystemClock().sleep(2)
            cable.is_in = True
        code = await buyer.ended()
    received = len(buyer.lines)
    assert summary(buyer) == received
    assert "more were sent, but did not arrive" in buyer.err
    assert await market.paid_messages() <= received + 80
    assert (code, "has ended early" in buyer.err) == (3, True) or (is_short and code == 0)

    again = market.buy(1)  # It would also pay any debt.
    assert await again.ended() == 0
    assert await market.paid_messages() <= received + len(again.lines) + 80


@pytest.mark.parametrize("before", slow_after(1, [10, 110]))
async def test_silent_outage_costs_at_most_80_messages_with_the_next_purchase(market, before):
    market.pause_s = 0.05
    async with Cable(market.bench.port).laid() as cable:
        buyer = market.buy(300, url=cable.url)
        await until(lambda: len(buyer.lines) >= before, "the first messages")
        cable.is_silent = True
        await buyer.tells("messages for")
    assert (await buyer.ended(), "has ended early" in buyer.err) == (3, True), buyer.err

    again = market.buy(1)  # It would also pay any debt.
    assert await again.ended() == 0
    assert await market.paid_messages() <= len(buyer.lines) + len(again.lines) + 80


async def test_burst_in_an_outage_costs_no_more_than_the_usual_limit(market):
    async with Cable(market.bench.port).laid() as cable:
        buyer = market.buy(300, url=cable.url)
        await until(lambda: buyer.lines, "the first messages")
        cable.is_silent, market.pause_s = True, 0.001
        await buyer.tells("messages for")
    await buyer.ended()
    assert await market.paid_messages() <= len(buyer.lines) + 80

    market.pause_s = 0.02
    again = market.buy(1)
    assert await again.ended() == 0
    assert await market.paid_messages() <= len(buyer.lines) + len(again.lines) + 80


@pytest.mark.parametrize("how", slow_after(1, [signal.SIGTERM, signal.SIGKILL]))
async def test_restart_of_the_seller_is_named(market, how):
    buyer = market.buy(300)
    await until(lambda: len(buyer.lines) >= 100, "the first messages")
    await market.seller.stop(how)
    await market.sell()
    code = await buyer.ended()
    assert (code, "the seller was stopped or restarted" in buyer.err) == (3, True), buyer.err
    assert summary(buyer) == len(buyer.lines) >= await market.paid_messages() - 80


async def test_sigterm_ends_and_settles_a_purchase(market):
    buyer = market.buy(300)
    await until(lambda: buyer.lines, "the first messages")
    assert await buyer.stop() == 0
    assert summary(buyer) == len(buyer.lines) >= await market.paid_messages() - 80
