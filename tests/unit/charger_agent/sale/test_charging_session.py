"""What a session counts, whatever a driver shows, and what devices are told of it."""

import asyncio
import math
import random
from collections.abc import Callable
from typing import Any, ClassVar

import pytest

from charger_agent import (
    Capability,
    ChargerDriver,
    DriverSetup,
    DriverSilentError,
    OutletSettings,
    StopReason,
    session_token,
)
from charger_agent.drivers import MeterValue, SessionCost, loading
from charger_agent.drivers.simulated import SimulatedCharger
from charger_agent.errors import DriverImplausibleError
from charger_agent.outlet_meter import (
    BEGINS_S,
    BILLED_PAUSE_S,
    HELD_S,
    IMPLAUSIBLE_MAX,
    PAUSES_S,
    STEPS_WH,
    OutletMeter,
    rounded_down,
)
from charger_agent.sale.charging_seller import ChargingSeller
from charger_agent.sale.outlet_watch import WATCH_S
from tangleway.negotiation import (
    Bill,
    Chunk,
    DialogueEnd,
    DialogueState,
    Needs,
    Reading,
    Refusal,
    Service,
    SignedValue,
    State,
    Terms,
)
from tangleway.runtime import DeliveryOverError, DevicePorts, driver_class
from tangleway.runtime.clock import ManualClock, pass_turns
from tests.support.dialogues.memories import agreed, call_of, in_state, memory_of
from tests.support.town.shops import charger

POWER_W = 22_000
SLICE_WH = 367


class Charge:
    """A car at an outlet whose meter counts in its own way."""

    def __init__(
        self, *, step_wh: int = 1, every_s: int = 1, opening_wh: int = 0, counts: float = 1.0
    ) -> None:
        self.meter = OutletMeter(power_w_max=POWER_W, slice_wh=SLICE_WH, at_s=0)
        self.step_wh, self.every_s, self.counts = step_wh, every_s, counts
        self.opening_wh = opening_wh
        self.now_s = 0
        self.given_wh = 0.0
        self.uncharged_s = 0.0
        self.value = self.measured(0)
        self.meter.take(self.value, 0)

    def measured(self, power_w: int) -> MeterValue:
        """Return what the meter shows now."""
        raw_wh = self.opening_wh + self.given_wh * self.counts
        return MeterValue(
            at_s=self.now_s, energy_wh=int(raw_wh // self.step_wh) * self.step_wh, power_w=power_w
        )

    def go_on(self, seconds: int, power_w: int, *, is_enabled: bool = True) -> str:
        """Let power flow while the meter is read each second; return what is wrong, if anything."""
        for _ in range(seconds):
            self.now_s += 1
            self.given_wh += power_w / 3600
            if self.now_s % self.every_s == 0:
                self.value = self.measured(power_w)
            before_wh = self.meter.energy_wh
            energy_wh = self.meter.take(self.value, self.now_s)
            self.uncharged_s += self.meter.count_free_time_s(
                has_increased=energy_wh > before_wh, usable_w=POWER_W
            )
            self.meter.note_state(self.now_s, is_charging=power_w > 0)
            if self.meter.is_dead:
                return "dead"
            if wrong := self.meter.no_power_fault(is_enabled=is_enabled):
                return wrong
        return ""


def test_frequent_readings_bill_no_more_than_the_power_allows() -> None:
    """Buyers check the sum of a slice, however many values it has."""
    meter = OutletMeter(power_w_max=POWER_W, slice_wh=SLICE_WH, at_s=0)
    meter.take(MeterValue(at_s=0, energy_wh=0, power_w=0), 0)
    for tenth in range(1, 301):
        meter.take(MeterValue(at_s=tenth / 10, energy_wh=190, power_w=POWER_W), tenth / 10)
    assert meter.energy_wh <= POWER_W * 30 / 3_600 + 1


def test_no_more_is_billed_than_was_ordered() -> None:
    """If a slow device delivers more, the seller bears the loss."""
    meter = OutletMeter(power_w_max=POWER_W, slice_wh=SLICE_WH, at_s=0, energy_wh_max=100)
    for at_s, energy_wh in ((0, 7), (10, 60), (30, 180)):
        meter.take(MeterValue(at_s=at_s, energy_wh=energy_wh, power_w=POWER_W), at_s)
    assert (meter.energy_wh, meter.delivered_wh) == (107, 100)


def test_no_energy_during_a_device_outage_and_a_pause_is_not_mistaken_for_a_dead_meter() -> None:
    """The device delivered nothing while it was offline, because its limit had expired."""
    meter = OutletMeter(power_w_max=POWER_W, slice_wh=SLICE_WH, at_s=0)
    for at_s, energy_wh in ((0, 0), (10, 50)):
        meter.take(MeterValue(at_s=at_s, energy_wh=energy_wh, power_w=POWER_W), at_s)
    meter.go_on(310, paused_s=10)
    meter.take(MeterValue(at_s=311, energy_wh=56, power_w=POWER_W), 311)
    meter.note_state(311, is_charging=True)
    assert not meter.is_dead
    assert meter.energy_wh == 56


@pytest.mark.heavy
@pytest.mark.parametrize("power_w", [1_400, 7_000, 11_000, 22_000])
@pytest.mark.parametrize(
    "habit",
    [
        {},
        {"step_wh": 100},
        {"step_wh": 100, "opening_wh": 51_200},
        {"step_wh": 1_000, "opening_wh": 1_234_000},
        {"every_s": 60},
        {"every_s": 60, "step_wh": 100},
    ],
    ids=str,
)
def test_coarse_and_slow_meters_are_accepted(habit: dict[str, Any], power_w: int) -> None:
    """All energy is billed, except for the meter's last step."""
    charge = Charge(**habit)
    assert charge.go_on(3_600, power_w) == ""
    billed_wh = charge.meter.energy_wh - charge.value.energy_wh
    assert -power_w / 60 - habit.get("step_wh", 1) <= billed_wh <= 0
    assert charge.uncharged_s == 0


@pytest.mark.parametrize("power_w", [3_700, 22_000])
@pytest.mark.parametrize("counted_s", [0, 3_000])
def test_meter_that_stops_counting_under_load_is_faulty_until_it_counts_again(
    power_w, counted_s
) -> None:
    charge = Charge(opening_wh=51_234)
    assert charge.go_on(counted_s, power_w) == ""
    charge.opening_wh, charge.counts = charge.value.energy_wh, 0.0
    began_s = charge.now_s
    assert charge.go_on(10_000, power_w) == "dead"
    assert 150 <= charge.now_s - began_s <= 153

    assert charge.go_on(1, 0) == "dead"
    charge.opening_wh += 100
    assert charge.go_on(1, power_w) == ""


@pytest.mark.parametrize(
    ("before_s", "is_enabled", "patience_s"),
    [(0, True, BEGINS_S), (600, True, PAUSES_S), (0, False, BEGINS_S), (600, False, 60)],
)
def test_a_charger_that_delivers_nothing_is_detected(
    before_s: int, is_enabled: bool, patience_s: float
) -> None:
    """That is sooner if it reports that it is off, but never before a slice's time."""
    assert patience_s >= HELD_S
    charge = Charge()
    assert charge.go_on(before_s, 11_000) == ""
    began_s = charge.now_s
    assert "the charger has delivered nothing for" in charge.go_on(1_000, 0, is_enabled=is_enabled)
    assert charge.now_s - began_s == pytest.approx(patience_s, abs=2)
    assert charge.uncharged_s == pytest.approx(patience_s - BILLED_PAUSE_S, abs=2)


def test_late_start_and_pauses_of_a_car_are_no_fault_and_are_not_billed() -> None:
    charge = Charge()
    for seconds, power_w in ((100, 0), (600, 11_000), (280, 0), (600, 11_000), (290, 0)):
        assert charge.go_on(seconds, power_w) == ""
    assert charge.uncharged_s == pytest.approx(100 + 280 + 290 - 3 * BILLED_PAUSE_S, abs=4)


def test_zero_power_share_is_not_treated_as_an_outlet_fault() -> None:
    charge = Charge()
    for second in range(1, 5_000):
        charge.meter.take(MeterValue(at_s=second, energy_wh=0, power_w=0), second)
        assert charge.meter.count_free_time_s(has_increased=False, usable_w=0) == 0
        assert charge.meter.no_power_fault(is_enabled=True) == ""


@pytest.mark.parametrize("energy_wh", [0, 4_999, 5_000 + STEPS_WH[0] + 100])
def test_meter_value_that_falls_or_jumps_is_rejected(energy_wh: int) -> None:
    """The next value counts as if the rejected one had never come."""
    charge = Charge(opening_wh=5_000)
    with pytest.raises(DriverImplausibleError, match=r"the meter (fell|jumped)"):
        charge.meter.take(MeterValue(at_s=1, energy_wh=energy_wh, power_w=0), 1)
    assert charge.go_on(600, 11_000) == ""
    assert charge.meter.energy_wh == charge.value.energy_wh


def test_implausible_meter_value_is_rejected_a_limited_number_of_times_and_then_returned() -> None:
    """The session then refuses that value, and ends the delivery."""
    charge = Charge(opening_wh=5_000)
    fallen = MeterValue(at_s=1, energy_wh=7, power_w=0)
    for _ in range(IMPLAUSIBLE_MAX):
        with pytest.raises(DriverImplausibleError, match="the meter fell from 5000 to 7 Wh"):
            charge.meter.take(fallen, 1)
    assert charge.meter.take(fallen, 1) == 7


@pytest.mark.parametrize("number", [None, "12 Wh", math.nan, math.inf, 10**40, [1], b"1"])
def test_a_value_that_is_no_valid_number_is_rejected(number: object) -> None:
    with pytest.raises(DriverImplausibleError, match="have it checked"):
        rounded_down(number, "energy", maximum=10**15)


def test_fractional_meter_values_are_rounded_down() -> None:
    """Some drivers report fractions, and an idle charger may report a negative power."""
    assert [rounded_down(each, "power", maximum=10) for each in (3.99, -0.5, True)] == [3, 0, 1]


OCMF = SignedValue(format="OCMF", data="OCMF|{}|{}")


class Talker(SimulatedCharger):
    """A device that keeps sessions, and notes what it is told; it can be away."""

    capabilities: ClassVar[frozenset[Capability]] = frozenset(  # type: ignore[misc]
        {
            Capability.SESSION,
            Capability.RESERVATION,
            Capability.COST,
            Capability.SIGNED_METER,
            Capability.LOCK,
            Capability.STATE_OF_CHARGE,
        }
    )
    made: ClassVar[list["Talker"]] = []

    def __init__(self, setup: DriverSetup) -> None:
        super().__init__(setup)
        self.told: list[Any] = []
        self.is_away = False
        self.stopped: StopReason | None = None
        self.lies = False
        Talker.made.append(self)

    async def open(self) -> None:
        self._check()
        await super().open()

    async def status(self) -> Any:
        self._check()
        found = await super().status()
        return type(found)(
            connection=found.connection,
            enabled=found.enabled,
            limit_w=found.limit_w,
            stopped=self.stopped,
        )

    async def meter(self) -> Any:
        if self.lies:
            raise DriverImplausibleError("the meter fell")
        return await super().meter()

    async def begin(self, token: str) -> None:
        self.plug_in(22_000)
        self.told.append(("begin", token))

    async def finish(self, reason: StopReason) -> None:
        await self.enable(False)
        self.told.append(("finish", reason))

    async def reserve(self, token: str, for_s: float) -> None:
        self.told.append(("reserve", token, round(for_s)))
        raise DriverSilentError("it has no reservations today")

    async def cancel_reservation(self) -> None:
        self.told.append("cancel")

    async def show_cost(self, cost: SessionCost) -> None:
        self.told.append(cost)

    async def signed_values(self) -> tuple[SignedValue, ...]:
        return (OCMF,)

    async def state_of_charge(self) -> int | None:
        return 61

    async def lock(self, on: bool) -> None:
        self.told.append(("lock", on))

    def _check(self) -> None:
        if self.is_away:
            raise DriverSilentError("it is away")


class Rig:
    """A site with one such outlet."""

    def __init__(self) -> None:
        self.clock = ManualClock(speed=60.0)
        outlet = OutletSettings(name="left", driver=f"{__name__}:Talker")
        self.backend = ChargingSeller(
            charger("mill", outlets=(outlet,)),
            DevicePorts(clock=self.clock, random=random.Random(1)),
            account=bytes(32),
        )
        self.device = Talker.made[-1]

    def agree(self) -> tuple[DialogueState, Terms]:
        """Return a dialogue whose outlet is kept."""
        memory = memory_of(Service.CHARGE, Needs(energy_wh=10_000, power_w_max=22_000), 1)
        terms = agreed(memory, self.backend.offer_or_refuse(memory, call_of(memory), None))
        memory.terms = terms
        assert self.backend.reserve_or_refuse(terms) is None
        return memory, terms


@pytest.fixture
async def rig(monkeypatch: pytest.MonkeyPatch) -> Rig:
    """Return an open site."""
    load: Callable[..., type[ChargerDriver]] = driver_class
    monkeypatch.setattr(
        loading,
        "driver_class",
        lambda name, **more: Talker if "Talker" in name else load(name, **more),
    )
    rig = Rig()
    await rig.backend.open()
    return rig


async def test_a_device_gets_the_commands_of_a_session_in_order(rig: Rig) -> None:
    """All have one token. The last has the reason of the end."""
    memory, terms = rig.agree()
    await pass_turns()
    token = session_token(memory.dialogue)
    assert rig.device.told == [("reserve", token, round(rig.backend.site.outlets["left"].until_s))]
    await rig.backend.arrived(memory)
    await rig.backend.deliver(terms, 22_000)
    await rig.backend.read(terms)
    await rig.clock.advance(0.1)
    await rig.backend.read(terms)
    await rig.backend.pause(terms)
    await rig.backend.deliver(terms, 22_000)
    await rig.backend.end(terms, StopReason.ENERGY)
    assert rig.device.told[1:] == [
        ("begin", token),
        ("lock", True),
        ("finish", StopReason.ENERGY),
        ("lock", False),
    ]
    assert await rig.backend.signed(terms) == (OCMF,)
    await rig.backend.free(terms, DialogueEnd.SETTLED)
    assert "cancel" not in rig.device.told


async def test_the_status_shows_power_energy_and_state_of_charge(rig: Rig) -> None:
    _, terms = rig.agree()
    reported = rig.backend.status
    assert (reported["power_w"], reported["delivered_wh"], reported["charge_percent"]) == (
        {"left": 0},
        0,
        {},
    )
    await rig.backend.deliver(terms, 11_000)
    await rig.backend.read(terms)
    await rig.clock.advance(0.1)
    await rig.backend.read(terms)
    reported = rig.backend.status
    assert reported["power_w"] == {"left": pytest.approx(11_000, rel=0.02)}
    assert reported["delivered_wh"] == pytest.approx(11_000 / 600, abs=1)
    assert reported["charge_percent"] == {"left": 61}
    await rig.backend.pause(terms)
    assert rig.backend.status["power_w"] == {"left": 0}


async def test_a_no_show_cancels_the_devices_reservation(rig: Rig) -> None:
    _, terms = rig.agree()
    await pass_turns()
    await rig.backend.free(terms, DialogueEnd.NO_SHOW)
    assert rig.device.told[-1] == "cancel"


async def test_the_display_shows_the_cost_of_the_signed_bill(rig: Rig) -> None:
    """The cost is final once the session has ended."""
    memory, _ = rig.agree()
    pieces = [Reading(at_us=at_us, energy_wh=at_us) for at_us in (0, 100, 300)]
    chunks = (
        Chunk(start=pieces[0], end=pieces[1], cost=40),
        Chunk(start=pieces[1], end=pieces[2], cost=80),
    )
    memory.bill, memory.vouched = Bill(chunks=chunks), 1
    await rig.backend.show(memory)
    running = rig.device.told[-1]
    assert (running.status, running.total, len(running.chunks)) == ("running", 40, 1)
    memory.vouched = 2
    in_state(memory, State.SETTLED)
    await rig.backend.show(memory)
    final = rig.device.told[-1]
    assert (final.status, final.total) == ("finished", 120)
    assert (final.chunks[1].from_wh, final.chunks[1].until_wh) == (100, 300)


async def test_late_payment_is_not_shown_on_the_display_during_the_next_cars_session(
    rig: Rig,
) -> None:
    """The last voucher may come ten minutes after the outlet was freed."""
    late = memory_of(Service.CHARGE, Needs(energy_wh=10_000, power_w_max=22_000), 2)
    late.terms = agreed(late, rig.backend.offer_or_refuse(late, call_of(late), None))
    _, terms = rig.agree()
    await rig.backend.deliver(terms, 22_000)
    await pass_turns()

    reported = list(rig.device.told)
    await rig.backend.show(late)
    assert rig.device.told == reported


@pytest.mark.parametrize("why", [StopReason.LOCAL, StopReason.EMERGENCY, StopReason.CABLE])
async def test_a_stop_by_the_device_ends_the_delivery_with_its_reason(
    rig: Rig, why: StopReason
) -> None:
    memory, terms = rig.agree()
    await rig.backend.arrived(memory)
    await rig.backend.deliver(terms, 22_000)
    await rig.backend.read(terms)
    rig.device.stopped = why
    with pytest.raises(DeliveryOverError) as over:
        await rig.backend.read(terms)
    assert over.value.why is why


async def test_late_payment_does_not_resume_a_session_that_the_device_has_ended(rig: Rig) -> None:
    """Another car may be plugged in by now."""
    memory, terms = rig.agree()
    await rig.backend.arrived(memory)
    await rig.backend.deliver(terms, 22_000)
    await rig.backend.read(terms)
    await rig.backend.pause(terms)
    rig.device.stopped = StopReason.LOCAL
    with pytest.raises(DeliveryOverError) as over:
        await rig.backend.deliver(terms, 22_000)
    assert over.value.why is StopReason.LOCAL
    assert not (await rig.device.status()).enabled


async def test_an_implausible_meter_value_ends_the_delivery(rig: Rig) -> None:
    memory, terms = rig.agree()
    await rig.backend.arrived(memory)
    await rig.backend.deliver(terms, 22_000)
    await rig.backend.read(terms)
    rig.device.lies = True
    with pytest.raises(DeliveryOverError, match="fell") as over:
        await rig.backend.read(terms)
    assert over.value.why is StopReason.METER


async def test_an_outlet_is_out_of_service_only_while_its_device_is_offline(rig: Rig) -> None:
    memory = memory_of(Service.CHARGE, Needs(energy_wh=10_000), 2)
    watching = asyncio.create_task(rig.backend.watch())
    for is_offline in (True, False, True, False):
        rig.device.is_away = is_offline
        await pass_turns()
        await rig.clock.advance(WATCH_S)
        offer = rig.backend.offer_or_refuse(memory, call_of(memory), None)
        assert isinstance(offer, Refusal) is is_offline, offer
    watching.cancel()


async def test_device_offline_at_startup_is_connected_later(
    monkeypatch: pytest.MonkeyPatch, rig: Rig
) -> None:
    """The site opens without it."""
    late = Rig()
    late.device.is_away = True
    await late.backend.open()
    memory = memory_of(Service.CHARGE, Needs(energy_wh=10_000), 2)
    assert isinstance(late.backend.offer_or_refuse(memory, call_of(memory), None), Refusal)
    watching = asyncio.create_task(late.backend.watch())
    await pass_turns()
    late.device.is_away = False
    await late.clock.advance(WATCH_S)
    assert isinstance(late.backend.offer_or_refuse(memory, call_of(memory), None), Terms)
    watching.cancel()


def test_session_token_is_deterministic_and_differs_between_sessions_even_ignoring_case() -> None:
    """They have twenty characters, and differ in more than their case."""
    tokens = {session_token(number.to_bytes(16, "big")) for number in range(500)}
    assert len({token.casefold() for token in tokens}) == 500
    assert {len(token) for token in tokens} == {20}
    assert session_token(bytes(16)) == session_token(bytes(16))
