"""A connector ignores old and repeated meter values, and knows the limit that may apply."""

from dataclasses import replace

import pytest

from charger_agent.drivers import MemoryNotes
from charger_agent.drivers.ocpp.connector import Connector
from charger_agent.drivers.ocpp.limits.possible_limits import CLOCK_ERROR_S, PossibleLimits
from charger_agent.drivers.ocpp.meter.samples import Register, Sample
from charger_agent.drivers.ocpp.transactions.sessions import (
    StationTransaction,
    TransactionPhase,
    TransactionStep,
)
from tangleway.negotiation import StopReason
from tangleway.runtime import SystemClock

OUTLET_W = 22_000


class HandClock(SystemClock):
    """A clock whose real and simulated time the test sets."""

    now_s = 1_000_000.0

    def now_us(self):
        return round(self.now_s * 1_000_000)

    def story_s(self):
        return self.now_s


def test_a_repeated_value_does_not_count_as_a_stuck_meter():
    """A station repeats a value if it has missed the answer."""
    clock = HandClock()
    connector = Connector(1, power_w_max=OUTLET_W, fallback_w=0, clock=clock)
    connector.begin("TOKEN")
    connector.session.is_enabled = True
    connector.set_started(StationTransaction("1", "TOKEN"), 5_000)
    clock.now_s += 10
    sample = Sample(
        registers=(Register(5_061, 1.0),), power_w=OUTLET_W, measured_at_us=clock.now_us()
    )
    connector.process_sample(sample)
    clock.now_s += 40
    connector.process_sample(sample)
    assert connector.meter.register.energy_wh == 61
    assert not connector.meter.counter.is_implausible


@pytest.mark.parametrize("again", ["newest", "first", "of the same second"])
def test_repeated_and_late_values_do_not_update_the_register(again):
    """The register keeps the time of the newest value."""
    clock = HandClock()
    connector = Connector(1, power_w_max=OUTLET_W, fallback_w=0, clock=clock)
    connector.begin("TOKEN")
    connector.session.is_enabled = True
    connector.set_started(StationTransaction("1", "TOKEN"), 5_000)
    samples = {}
    for name, energy_wh in (("first", 5_061), ("newest", 5_122)):
        clock.now_s += 10
        samples[name] = Sample(
            registers=(Register(energy_wh, 1.0),), power_w=OUTLET_W, measured_at_us=clock.now_us()
        )
        connector.process_sample(samples[name])
    samples["of the same second"] = replace(samples["newest"], power_w=0)
    shown_at_us = clock.now_us()
    clock.now_s += 40
    connector.process_sample(samples[again])
    assert connector.meter.value_at_us == clock.now_us()
    assert connector.meter.current_value_at_us == shown_at_us
    assert (connector.meter.register.energy_wh, connector.meter.register.at_s) == (
        122,
        clock.now_s - 40,
    )


async def test_earlier_limit_counts_as_possibly_active_until_it_expires_even_after_a_restart():
    """An unconfirmed lower limit does not replace it."""
    clock, notes = HandClock(), MemoryNotes()
    before, after = (PossibleLimits("CP1/1", clock=clock, notes=notes) for _ in range(2))
    await before.restore()
    before.add(OUTLET_W, until_s=clock.now_s + 600)
    before.add(5_000, until_s=clock.now_s + 3_600)
    await before.save()

    clock.now_s = 0.0  # The machine has lost its time.
    await after.restore()
    for at_s, highest_w in ((599, OUTLET_W), (600, 5_000), (3_600, 0)):
        clock.now_s = at_s + CLOCK_ERROR_S
        assert after.highest_w == highest_w


def running_connector():
    connector = Connector(1, power_w_max=OUTLET_W, fallback_w=0, clock=HandClock())
    connector.begin("TOKEN")
    connector.move(TransactionStep.REQUEST)
    connector.set_started(StationTransaction("1", "TOKEN"), 0)
    return connector


def test_each_transaction_gets_a_new_meter_and_continues_the_billed_register():
    clock = HandClock()
    connector = Connector(1, power_w_max=OUTLET_W, fallback_w=0, clock=clock)
    meter = connector.meter
    connector.begin("TOKEN")
    for number in range(2):
        connector.set_started(StationTransaction(str(number), "TOKEN"), 5_000)
        started = meter.transaction
        assert (started.counter.energy_wh, started.measured_w, started.excess_since_us) == (0, 0, 0)
        assert (started.began_wh, meter.load) == (60 * number, None)

        clock.now_s += 10
        connector.process_sample(Sample(registers=(Register(5_060, 1.0),), power_w=OUTLET_W))
        assert (started.measured_w, started.excess_since_us) == (21_600, clock.now_us())
        connector.set_ended(StopReason.SELLER)
    assert meter.register.energy_wh == 120


def test_withdrawing_a_start_does_not_end_a_running_transaction():
    connector = running_connector()
    connector.move(TransactionStep.WITHDRAW)
    assert connector.session.phase is TransactionPhase.RUNNING


@pytest.mark.parametrize(
    ("reason", "stopped"), [(StopReason.SELLER, None), (StopReason.CABLE, StopReason.CABLE)]
)
def test_pause_keeps_the_session_if_the_site_ends_the_transaction_but_not_if_unplugged(
    reason, stopped
):
    connector = running_connector()
    connector.move(TransactionStep.PAUSE)
    connector.set_ended(reason)
    connector.move(TransactionStep.PAUSE_FAILED)
    assert (connector.session.phase, connector.session.stopped) == (TransactionPhase.NONE, stopped)
