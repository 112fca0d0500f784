"""In a network with a currency, no screen shows tokens or millionths."""

import re

import pytest

from ledger_core import TOKENS, Currency, currency_in_use, use_currency
from tangleway.dashboard.app import PANES, DashboardApp
from tangleway.dashboard.model import advance, new_model, take
from tangleway.dashboard.observed import AdvertSeen, LedgerState, RunBegan
from tangleway.dashboard.summary import summary
from tests.support.dashboard.observed_town import town
from tests.support.dashboard.received import BEGIN_US, at
from tests.unit.tangleway.dashboard.still import StillViewer, picture

UNREADABLE = re.compile(r"token|\d\.\d{5}")


def test_scenarios_currency_overrides_the_currency_that_a_seller_advertises():
    model = new_model(BEGIN_US)
    advert = AdvertSeen(at_us=at(1), role="charger", agent="mill", key="", currency="SEK")
    take(model, advert)
    assert currency_in_use() == Currency("SEK")
    take(model, RunBegan(at_us=at(2), title="Euros", currency="EUR"))
    take(model, advert)
    assert currency_in_use() == Currency("EUR")

    use_currency(TOKENS)  # A replay starts from the model in its recording.
    advance(model, at(3))
    assert currency_in_use() == Currency("EUR")


def test_currency_of_the_node_overrides_that_of_a_sellers_advert():
    model = new_model(BEGIN_US)
    advert = AdvertSeen(at_us=at(1), role="charger", agent="mill", key="", currency="EUR")
    take(model, advert)
    take(model, LedgerState(at_us=at(2), network="town", size=0, supply=1, balances=1, holds=0))
    assert currency_in_use() == TOKENS
    take(model, advert)
    assert currency_in_use() == TOKENS


@pytest.mark.heavy
async def test_all_screens_and_their_first_pages_show_euros():
    use_currency(Currency("EUR"))
    model = town()
    seen = ["\n".join(summary(model))]
    app = DashboardApp(StillViewer(model, words=""))
    async with app.run_test(size=(120, 40)) as pilot:
        for number in range(1, len(PANES) + 1):
            for key in (str(number), "enter", "escape"):
                await pilot.press(key)
                await pilot.pause()
                seen.append(picture(app))

    assert [line for text in seen for line in text.splitlines() if UNREADABLE.search(line)] == []
    assert sum("€" in text for text in seen) > len(PANES)
