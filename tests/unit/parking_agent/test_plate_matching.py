"""A gantry's list of unpaid crossings."""

import hmac
import re
import stat
from zlib import crc32

import pytest

from parking_agent.gantries.plate_matching import PlateMatching
from parking_agent.gantries.unpaid_crossings import PaidCrossing, PhonePayment, UnpaidCrossings
from parking_agent.plates import HASH_SIZE, Plate
from tangleway.alerts.kinds.barriers import UNMATCHED_TOLLS
from tangleway.basics.plate_text import plate_checksum, plate_hash
from tangleway.runtime.clock import ManualClock

PLATE, NEIGHBOUR, PAYER = "M-TW 10", "M-TW 11", bytes(32)


class Gantry:
    is_online = True

    def __init__(self, file):
        self.clock, self.file, self.read = ManualClock(), UnpaidCrossings(file), []
        self.matching = PlateMatching(self, self.file, clock=self.clock, is_free=lambda: False)

    def take_plates(self):
        read, self.read = self.read, []
        return read

    async def see(self, *plates, after_s=0):
        await self.clock.advance(after_s)
        self.read += plates
        await self.matching.save()

    async def pay(self, plate, *, ago_s=0):
        at_us = self.clock.now_us() - ago_s * 10**6
        self.matching.add(PaidCrossing(at_us, PAYER, plate_hash(plate, payer=PAYER, at_us=at_us)))
        await self.matching.save()

    async def pay_by_phone(self, plate, session):
        hashed = plate_hash(plate, payer=PAYER, at_us=7)
        self.matching.add(PhonePayment(session, self.clock.now_us(), "car", 5, PAYER, 7, hashed))
        await self.matching.save()

    @property
    def unpaid(self):
        now_us = self.clock.now_us()
        return [(plate, (now_us - at_us) // 10**6) for at_us, plate in self.file.all()]


@pytest.fixture
def gantry(tmp_path):
    return Gantry(tmp_path / "ring.plates")


async def test_payment_by_phone_settles_the_oldest_crossing_once_even_if_a_crash_repeats_it(gantry):
    await gantry.see(PLATE, NEIGHBOUR)
    await gantry.see(PLATE, after_s=86_400)
    for _ in range(2):
        await gantry.pay_by_phone("mtw1o", "aa")

    assert gantry.unpaid == [(NEIGHBOUR, 86_400), (PLATE, 0)]
    assert not gantry.matching.faults


@pytest.mark.alerts("unmatched-tolls")
@pytest.mark.parametrize(("after_s", "unmatched"), [(600, 0), (3_600, 1)])
async def test_payment_by_phone_is_listed_unless_its_car_passes_soon(gantry, after_s, unmatched):
    await gantry.pay_by_phone(PLATE, "aa")
    assert "1 payment settles no crossing" in gantry.matching.faults["payments"]
    await gantry.see(PLATE, after_s=after_s)
    assert len(gantry.unpaid) == len(gantry.matching.unmatched_by_phone) == unmatched

    assert await gantry.matching.dismiss(["a"]) == unmatched
    assert not gantry.matching.faults


async def test_mistyped_plate_needs_both_commands_that_its_alert_names(gantry):
    await gantry.see(PLATE)
    await gantry.pay_by_phone("X-YZ 987", "aa")
    await gantry.matching.remove([*gantry.file.of_plate(PLATE)])
    assert (gantry.unpaid, list(gantry.matching.faults)) == ([], ["payments"])

    await gantry.matching.dismiss(["a"])
    assert not gantry.matching.faults
    assert re.search("gate settle.*gate dismiss", UNMATCHED_TOLLS.advice)


async def test_staff_remove_only_the_named_crossing_of_two_at_the_same_time(gantry):
    await gantry.see(PLATE, NEIGHBOUR)
    await gantry.matching.remove([*gantry.file.of_plate("m tw 11")])
    assert gantry.unpaid == [(PLATE, 0)]


async def test_paid_and_expired_plates_are_erased_from_the_file(gantry):
    await gantry.see(PLATE, NEIGHBOUR, "", "?")
    await gantry.pay("mtw1o")
    await gantry.see(after_s=29 * 86_400)
    (file,) = gantry.file.file.parent.iterdir()
    assert [each.encode() in file.read_bytes() for each in (PLATE, NEIGHBOUR)] == [False, True]
    assert stat.S_IMODE(file.stat().st_mode) == 0o600
    await gantry.see(after_s=86_400)
    assert NEIGHBOUR.encode() not in file.read_bytes()


async def test_toll_payment_marks_only_the_plates_crossing_nearest_in_time_as_paid(gantry):
    for after_s in (0, 40, 40, 200):
        await gantry.see(PLATE, after_s=after_s)
    await gantry.pay(PLATE, ago_s=3_600)
    assert gantry.unpaid == [(PLATE, 280), (PLATE, 0)]
    await gantry.pay(PLATE, ago_s=20)
    assert gantry.unpaid == [(PLATE, 280)]


async def test_toll_paid_before_the_camera_reads_the_plate_covers_only_one_crossing(gantry):
    await gantry.pay(PLATE)
    await gantry.see(PLATE, after_s=5)
    await gantry.see(PLATE, after_s=200)
    assert gantry.unpaid == [(PLATE, 0)]


@pytest.mark.alerts("crossings-not-saved")
async def test_a_damaged_file_and_a_dead_camera_are_reported_and_no_crossing_is_lost(gantry):
    gantry.file.file.write_text("no database" * 20)
    gantry.is_online = False
    await gantry.see(PLATE, f"\x1b{NEIGHBOUR}\n")
    await gantry.pay(PLATE)
    assert set(gantry.matching.faults) == {"camera", "unpaid passages"}
    assert "TW" not in str(gantry.matching.faults)

    gantry.file.file.unlink()
    gantry.is_online = True
    await gantry.see()
    assert (gantry.unpaid, gantry.matching.faults) == ([(NEIGHBOUR, 0)], {})


def test_plate_hash_matches_the_protocols_example():
    assert plate_hash("B-OS 123", payer=PAYER, at_us=1).hex() == "9129b9cbc4d66f4d0e16efb194010716"


GREEK = "\u0399\u039a\u03a5 1234"
CYRILLIC = "\u0421\u0410 1234 \u0412\u041e"


@pytest.mark.parametrize(
    ("typed", "read"),
    [("IKY-1234", GREEK), (GREEK, GREEK), (GREEK, "IKY1234"), ("CA1234BO", CYRILLIC.lower())],
)
async def test_greek_and_cyrillic_letters_match_their_latin_twins(gantry, typed, read):
    await gantry.see(read)
    await gantry.pay(typed)
    assert gantry.unpaid == []


def test_plate_matches_across_alphabets_and_with_hashes_from_an_earlier_release():
    greek = Plate.of_text(GREEK, key=b"k")
    assert greek == Plate.of_text("IKY 1234", key=b"k")
    saved = hmac.digest(b"k", f"plate {GREEK.replace(' ', '')}".encode(), "sha256")[:HASH_SIZE]
    assert greek.resembles(Plate(whole=saved, shortened=frozenset()))
    assert plate_checksum(GREEK) == crc32(GREEK.replace(" ", "").encode()) % 256


async def test_the_dashboard_gets_the_times_of_unpaid_crossings_but_no_plate(gantry):
    await gantry.see(PLATE, NEIGHBOUR)
    await gantry.pay(PLATE)

    unpaid = await gantry.matching.unpaid_plates()
    assert (unpaid.count, unpaid.latest_us) == (1, (gantry.clock.now_us(),))
    assert "TW" not in repr(unpaid)
