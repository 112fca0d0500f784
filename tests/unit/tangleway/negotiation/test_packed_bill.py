"""A packed bill is small, and is restored exactly."""

from itertools import pairwise
from random import Random

import msgspec
import pytest
from msgspec import UNSET

from tangleway.negotiation import Bill, Chunk, GrantedPower, Reading, pack_bill, unpack_bill
from tangleway.negotiation.packed_bill import packed_stay_s
from tangleway.runtime.sessions.seller.meter_polling import READING_DELAY_US, ReadingTimes

BEGAN_US = 1_798_000_000_123_456


def bill_of(readings: list[Reading]) -> Bill:
    """Return a bill at 0.40 tokens a kWh."""
    return Bill(
        chunks=tuple(
            Chunk(start=start, end=end, cost=400 * (end.energy_wh - start.energy_wh))
            for start, end in pairwise(readings)
        )
    )


def night() -> list[Reading]:
    """Return the readings of 60 kWh in real time: each ten seconds, a little late, power ±2 %."""
    chance, readings, seconds, energy_wh = Random(1), [], 0.0, 0.0
    while energy_wh < 60_000:
        at_us = BEGAN_US + round((seconds + chance.uniform(0, 0.003)) * 1e6)
        readings.append(Reading(at_us=at_us, energy_wh=int(energy_wh), time_s=int(seconds)))
        step_s = 10 + chance.uniform(0.02, 0.08)
        seconds += step_s
        energy_wh += 7_400 * chance.uniform(0.98, 1.02) * step_s / 3_600
    return readings


def any_reading(chance: Random) -> Reading:
    def number() -> int:
        return chance.getrandbits(chance.choice([0, 3, 20, 61]))

    def optional():
        return chance.choice([UNSET, number()])

    grant = GrantedPower(power_w=number(), lasts_s=number(), credited_wh=optional())
    return Reading(
        **{name: number() for name in ("at_us", "energy_wh", "time_s", "idle_s", "reserved_s")},
        messages=optional(),
        capacity_wh=optional(),
        grant=chance.choice([UNSET, grant]),
    )


@pytest.mark.parametrize("seed", range(20))
def test_any_bill_survives_packing_and_unpacking(seed):
    chance = Random(seed)
    readings = [any_reading(chance) for _ in range(chance.randint(2, 12))]
    chunks = (Chunk(start=a, end=b, cost=chance.getrandbits(40)) for a, b in pairwise(readings))
    bill = Bill(chunks=tuple(chunks))
    assert unpack_bill(pack_bill(bill)).encode() == bill.encode()
    assert packed_stay_s(pack_bill(bill)) == bill.usage.stay_s


@pytest.mark.parametrize("count", [2, 3, 30, 500])
def test_stay_of_a_packed_charge_is_that_of_its_bill(count):
    bill = bill_of(night()[:count])
    assert packed_stay_s(pack_bill(bill)) == bill.usage.stay_s > 0


def test_empty_gapped_or_out_of_range_bill_is_not_packed():
    first, second, third = bill_of(night()[:4]).chunks
    huge = msgspec.structs.replace(second, end=Reading(at_us=2**64 - 1))
    for chunks in ((), (first, third), (first, huge)):
        assert pack_bill(Bill(chunks=chunks)) is None


def test_corrupt_packed_bill_raises_a_decode_error_or_unpacks_without_crashing():
    bill = bill_of(night()[:30])
    packed, refused = pack_bill(bill), 0
    for place in range(len(packed)):
        try:
            unpack_bill(packed[:place] + bytes([packed[place] ^ 0x55]) + packed[place + 1 :])
        except msgspec.MsgspecError:
            refused += 1
    assert refused > len(packed) // 4


def test_bill_of_an_overnight_charge_packs_into_less_than_a_kilobyte():
    """The seller's dates are at most a second early, and take almost no space."""
    times, readings = ReadingTimes(speed=1), night()
    dated = [times.dated(each) for each in readings]
    early_us = [exact.at_us - each.at_us for exact, each in zip(readings, dated, strict=True)]
    assert 0 <= min(early_us) <= max(early_us) < 1_000_000 + READING_DELAY_US

    assert len(dated) > 2_900
    assert len(pack_bill(bill_of(dated))) < 1_000
    assert len(pack_bill(bill_of(readings))) > 5_000


def test_reading_timestamps_follow_the_clock_after_a_pause_or_clock_change():
    times = ReadingTimes(speed=1)
    times.dated(Reading(at_us=BEGAN_US))
    after_pause = times.dated(Reading(at_us=BEGAN_US + 600_000_000, time_s=5))
    assert 598_900_000 < after_pause.at_us - BEGAN_US <= 600_000_000
    assert times.dated(Reading(at_us=BEGAN_US, time_s=6)).at_us == BEGAN_US, "it was set back"
