"""Cars buy at emulated Modbus boxes, whatever these do: what flowed is sold, and no more."""

from itertools import pairwise

import pytest

from charger_agent import load_driver
from tests.support.modbus.boxes import BOXES
from tests.support.modbus.device import HOLDING, known_map, words_of
from tests.support.modbus.modbus_site import sell
from tests.support.shares import slow_after


@pytest.mark.parametrize("family", BOXES)
def test_a_session_is_delivered_and_paid(family):
    """A car gets what it came for, in one session, and pays for it."""
    bench = sell(family, BOXES[family], wanted_wh=300, slice_wh=260)
    bench.check(risk_wh=260)
    assert len(bench.sold.ends) == 1
    warned = [each for *_, each in bench.log if "nothing stops the power" not in each["event"]]
    assert not warned


class CoarseBox(BOXES["wallbe"]):
    """It counts in steps of 100 Wh."""

    def values(self, table):
        counted_wh = int(self.outlet.energy_wh / 100)
        coarse = {904: words_of("I", counted_wh, low_first=True)} if table == HOLDING else {}
        return super().values(table) | coarse


def test_billing_increment_below_the_meters_resolution_does_not_end_the_sale(tmp_path):
    own = tmp_path / "coarse.toml"
    wallbe = known_map("wallbe").replace(
        "low_first = true }]", "low_first = true, scale = 100 }]", 1
    )
    own.write_text(wallbe)
    bench = sell(str(own), CoarseBox, wanted_wh=600, slice_wh=20)
    bench.check(risk_wh=200)
    assert bench.sold.wh <= 600


@pytest.mark.parametrize("family", ["keba", "heidelberg"])
def test_energy_beyond_the_order_is_not_billed(family):
    """A slow device stops late; the buyer pays what it has ordered."""
    slow = type("Slow", (BOXES[family],), {"answer_s": 0.3})
    bench = sell(family, slow, wanted_wh=300, slice_wh=200)
    bench.check(risk_wh=200)
    assert bench.delivered_wh > 300
    assert bench.sold.wh == 300


GAPS_S = dict.fromkeys(("wallbe", "vestel", "bender", "mennekes_xtra"), (0.0, 0.0))
GAPS_S |= {"keba": (0.5, 5.0), "heidelberg": (0.1, 0.0)}
"""What makers and owners want between two requests, and between two writes. [s]"""


@pytest.mark.parametrize("answer_s", slow_after(1, [0.0, 0.3]))
@pytest.mark.parametrize("family", slow_after(1, GAPS_S))
def test_default_settings_bill_in_small_increments_and_respect_the_wallboxs_rate_limits(
    family, answer_s
):
    """A slice is 200 Wh, or two steps of the meter."""
    box = type("Box", (BOXES[family],), {"answer_s": answer_s})
    bench = sell(family, box, wanted_wh=2_000, slice_wh=0, limit_s=1_200)
    bench.check(risk_wh=200)
    assert bench.sold.slice_wh <= (260 if family == "keba" else 200)  # It is slow to write.
    assert len(bench.sold.ends) == 1
    asked = bench.charger.box.asked
    writes = [at_s for at_s, function in asked if function not in (1, 3, 4)]
    for times, gap_s in zip(([at_s for at_s, _ in asked], writes), GAPS_S[family], strict=True):
        gaps = [after - before for before, after in pairwise(times)]
        assert min(gaps) >= gap_s


def test_device_is_polled_no_more_often_than_its_driver_declares(monkeypatch):
    """Also where its driver is a plain one that asks it each time."""
    calls = []

    class Plain(load_driver("modbus")):
        async def meter(self):
            calls.append(self._setup.clock.story_s())
            return await super().meter()

    monkeypatch.setattr("charger_agent.devices.load_driver", lambda _name: Plain)
    sell("wallbe", BOXES["wallbe"], slice_wh=200).check(risk_wh=50)
    gaps = [after - before for before, after in pairwise(calls)]
    assert sum(gap < 0.99 for gap in gaps) <= 4  # At the begin, at pauses and at the end.
