"""A car park whose cameras read number plates, and what they get wrong."""

import random
import string
from collections.abc import AsyncIterator

import pytest
from structlog.testing import capture_logs

from ledger_core import InputError
from parking_agent import BarrierSettings
from parking_agent.cameras import PASS_S, READ_S, UNREAD_MAX, WAIT_S
from parking_agent.car_parks.stays import Passback
from parking_agent.car_parks.way_in import STRANGER_S
from parking_agent.car_parks.way_out import TOO_SLOW_S
from parking_agent.errors import PassbackError
from parking_agent.parking_by_hand import ParkingByHand
from parking_agent.passes.barrier import DRIVE_OFF_S, MISSED_MAX
from parking_agent.passes.lane import NEXT_DRIVER_S
from parking_agent.plates import Plate
from tangleway.negotiation import WAY_IS_FREE, DialogueEnd, Usage
from tangleway.runtime import DeliveryOverError, DriverSilentError, MemoryJournal
from tests.support.parking.camera_park import ANNA, BARRIER, BEN, CAMERA, CARL, UNREAD, CameraPark
from tests.support.parking.loop_gate import LOOP_GATE
from tests.support.parking.park_bench import DAY_S
from tests.support.town.shops import HOUR_PRICE, car_park


@pytest.fixture
async def park() -> AsyncIterator[CameraPark]:
    park = CameraPark(MemoryJournal())
    await park.backend.open()
    yield park
    await park.backend.close()


# --- at the exit


async def test_driver_allowed_to_pay_later_gets_out_although_its_session_has_another_cars_plate(
    park: CameraPark,
) -> None:
    """At the entry, each driver has paid for the other's car. The ledger is offline now."""
    anna, _ = await park.parks(BEN), await park.parks(ANNA)
    await park.backend.free(anna, DialogueEnd.FAILED)
    await park.arrives(ANNA)
    park.backend.grant_deferral(await park.taps(anna))
    await park.waits(NEXT_DRIVER_S + 1)
    assert park.openings() == 0

    await park.taps(anna)
    await park.waits(1)
    assert park.openings() == 1


@pytest.mark.parametrize("read", [ANNA, "kann1OO", "KA-NN 700", "KA-NN 10", "XKA-NN 100"])
async def test_exit_opens_at_once_for_a_paid_plate_even_if_slightly_misread(
    park: CameraPark, read: str
) -> None:
    """Even if one character is misread, and long after the payment."""
    await park.pays(await park.parks(ANNA))
    await park.waits(2 * NEXT_DRIVER_S)
    assert await park.arrives(read) == 1
    await park.goes()
    assert (park.stays, park.backend.faults) == ([], {})


@pytest.mark.parametrize("second", [BEN, "KA-NN 101"])
async def test_in_a_queue_each_car_leaves_on_its_own_payment(park: CameraPark, second: str) -> None:
    """The second driver pays first. Nobody is asked whether the car has left."""
    anna, ben, carl = [await park.parks(plate) for plate in (ANNA, second, CARL)]
    await park.arrives(ANNA)
    await park.pays(ben)
    await park.waits(3 * NEXT_DRIVER_S)
    assert park.openings() == 0

    await park.pays(anna)
    park.exit.vehicle_leaves()
    await park.waits(2)
    assert park.stays == [ben.dialogue, carl.dialogue]
    assert await park.arrives(second) == 2
    await park.goes()
    assert [(car.stay, car.may_have_left_us) for car in park.backend.cars] == [
        (carl.dialogue, None)
    ]


@pytest.mark.parametrize(
    ("at_entry", "at_exit", "waits_s"),
    [
        (UNREAD, ANNA, READ_S),
        (UNREAD, UNREAD, READ_S),
        (ANNA, UNREAD, NEXT_DRIVER_S),
        (ANNA, CARL, NEXT_DRIVER_S),
    ],
)
async def test_car_with_an_unrecognised_plate_is_let_out_after_a_short_delay(
    park: CameraPark, at_entry: str, at_exit: str, waits_s: float
) -> None:
    terms = await park.parks(at_entry)
    await park.pays(terms)
    assert await park.arrives(at_exit, waits_s=waits_s - 1) == 0
    await park.waits(2)
    await park.goes()
    assert (park.openings(), park.stays, park.backend.faults) == (1, [], {})


async def test_plate_of_a_car_that_backed_off_is_not_attributed_to_the_next_car(
    park: CameraPark,
) -> None:
    await park.parks(BEN)
    anna = await park.parks(ANNA)
    await park.arrives(BEN)
    await park.goes()
    await park.pays(anna)
    assert await park.arrives(UNREAD, waits_s=NEXT_DRIVER_S + 1) == 1


async def test_car_park_falls_back_to_counting_cars_when_its_cameras_are_offline(
    park: CameraPark,
) -> None:
    anna = await park.parks(ANNA)
    park.camera("entry").is_online = park.camera("exit").is_online = False
    ben = await park.parks(UNREAD)
    for terms in (anna, ben):
        await park.arrives(UNREAD)
        await park.pays(terms)
        await park.goes()
    assert (park.openings(), park.stays) == (2, [])
    assert ["camera is offline" in fault for fault in park.backend.faults.values()] == [True, True]


@pytest.mark.alerts("camera-fault")
async def test_a_camera_that_reads_nothing_is_reported(park: CameraPark) -> None:
    for _ in range(UNREAD_MAX):
        await park.parks(UNREAD)
    assert "has not read the plates of the last 3 cars" in park.backend.faults["entry"]
    await park.parks(ANNA)
    assert park.backend.faults == {}


async def test_paid_car_gets_a_second_opening_after_another_car_used_its_first(
    park: CameraPark,
) -> None:
    """A debtor is inside, and a car with a dirty plate has taken the first opening."""
    await park.parks_for_days(BEN)
    _, anna = await park.parks(CARL), await park.parks(ANNA)
    await park.arrives(UNREAD, waits_s=NEXT_DRIVER_S + 1)
    await park.pays(anna)
    await park.goes()

    await park.arrives(ANNA)
    assert await park.taps(anna, has_left=True) == WAY_IS_FREE
    await park.waits(1)
    await park.goes()
    assert (park.openings(), sorted(park.backend.faults)) == (2, ["books"])


async def test_paid_car_that_backs_off_from_the_exit_and_returns_raises_no_alert_for_staff(
    park: CameraPark,
) -> None:
    await park.parks(BEN)
    anna = await park.parks(ANNA)
    await park.arrives(ANNA)
    await park.pays(anna)
    await park.goes()

    await park.arrives(ANNA)
    assert await park.taps(anna, has_left=True) == WAY_IS_FREE
    await park.waits(1)
    await park.goes()
    assert (park.openings(), park.backend.faults) == (2, {})


async def test_paid_car_that_backs_off_from_the_exit_gets_another_opening_on_return(
    park: CameraPark,
) -> None:
    ben = await park.parks_for_days(BEN)
    anna = await park.parks(ANNA)
    await park.arrives(ANNA)
    await park.pays(anna)
    await park.waits(DRIVE_OFF_S + 2)
    await park.goes()

    assert await park.arrives(ANNA) == 2
    await park.goes()
    assert park.stays == [ben.dialogue]


async def test_drivers_who_have_paid_for_each_other_at_the_entry_get_out(park: CameraPark) -> None:
    """Ben pays while Anna's car is in front, and Anna while his is. She has to tap twice."""
    ben, anna = await park.parks(ANNA), await park.parks(BEN)
    await park.arrives(ANNA)
    await park.pays(anna)
    await park.waits(NEXT_DRIVER_S)
    assert await park.taps(anna) == WAY_IS_FREE
    await park.goes()
    assert (park.openings(), park.stays) == (1, [ben.dialogue])

    await park.arrives(BEN)
    await park.pays(ben)
    await park.waits(NEXT_DRIVER_S)
    await park.goes()
    assert (park.openings(), park.stays, park.backend.faults) == (2, [], {})


async def test_car_that_used_anothers_opening_is_identified_and_its_billing_ends(
    park: CameraPark,
) -> None:
    """Anna insists while Ben's car is in front. He leaves unpaid, and his bill ends."""
    ben, anna = await park.parks(BEN), await park.parks(ANNA)
    await park.arrives(BEN)
    await park.pays(anna)
    await park.taps(anna)
    await park.goes()
    await park.arrives(ANNA)
    await park.taps(anna, has_left=True)
    await park.waits(2)
    await park.goes()
    assert [each.stay for each in park.backend.presumed_gone] == [ben.dialogue]
    with pytest.raises(DeliveryOverError, match="seen leaving"):
        await park.backend.read(ben)


async def test_plates_are_still_recognised_after_a_restart() -> None:
    journal = MemoryJournal()
    before, after = CameraPark(journal), CameraPark(journal)
    await before.backend.open()
    await before.parks(BEN)
    await before.pays(await before.parks(ANNA))
    await before.backend.close()

    await after.backend.open()
    assert await after.arrives(BEN, waits_s=2 * NEXT_DRIVER_S) == 0
    await after.goes()
    assert await after.arrives(ANNA) == 1
    await after.backend.close()


async def test_only_the_lane_of_the_car_that_has_paid_opens() -> None:
    lanes = {"exit": BarrierSettings(opens_on_fault=True), "exits": {"a": BARRIER, "b": BARRIER}}
    park = CameraPark(**lanes)
    await park.backend.open()
    ben, anna = await park.parks_for_days(BEN), await park.parks(ANNA)
    await park.arrives(BEN, "a")
    await park.arrives(ANNA, "b")
    await park.meanwhile(park.pays(anna))
    park.backend.gates["b"].vehicle_leaves()
    await park.waits(2)
    await park.goes("a")
    assert (park.openings("a"), park.openings("b")) == (0, 1)
    assert park.stays == [ben.dialogue]
    await park.backend.close()


async def test_manual_exit_ends_the_session_of_the_car_that_the_camera_sees(
    park: CameraPark,
) -> None:
    anna, _ = await park.parks(ANNA), await park.parks(BEN)
    await park.arrives(BEN)
    await ParkingByHand(park.backend).pass_by_hand("exit", "")
    assert park.stays == [anna.dialogue]


@pytest.mark.heavy
@pytest.mark.parametrize("seed", [*range(12), 20, 73, 85, 336, 380])
async def test_every_car_gets_out_despite_swapped_sessions_and_misread_plates(seed: int) -> None:
    """In the end, every session that is still open is listed for staff."""
    park = CameraPark()
    await park.backend.open()
    chance, cars = random.Random(seed), [ANNA, BEN, CARL, "B-QW 555"]

    def read(plate: str) -> str:
        return chance.choice((plate, plate, plate, plate[:-1] + "X", UNREAD))

    async def opens(count: int) -> None:
        for _ in range(round(NEXT_DRIVER_S) + 1):
            if park.openings() < count:
                await park.waits(1)

    terms = {
        payer: await park.parks(read(car))
        for car, payer in zip(cars, chance.sample(cars, 4), strict=True)
    }
    unpaid = chance.sample(cars, 4)
    for count, car in enumerate(chance.sample(cars, 4), 1):
        await park.arrives(read(car))
        if unpaid and chance.random() < 1 / 2:  # A driver further back is quicker.
            await park.pays(terms[unpaid.pop()])
            await opens(count)

        for _ in range(3):
            parked = park.backend._stays.find(terms[car].dialogue)
            if park.openings() == count:
                break
            if car in unpaid:
                unpaid.remove(car)
                await park.pays(terms[car])
            else:
                await park.taps(terms[car], has_left=parked.has_left)
            await opens(count)
        assert park.openings() == count
        await park.goes()
        unpaid = [each for each in unpaid if each != car]  # Its driver forgets the phone.

    await park.skips(TOO_SLOW_S)
    await park.backend.close()
    assert len(park.stays) <= len(park.backend.to_check)


# --- several readings; Frigate stops reading a car that stands, and reads the next as it rolls up


@pytest.mark.parametrize("read", [UNREAD, "NN 100", "KA-NN"])
async def test_paid_car_gets_out_with_an_unread_or_partly_read_plate(
    park: CameraPark, read: str
) -> None:
    anna, _ = await park.parks(ANNA), await park.parks(BEN)
    await park.pays(anna)
    await park.waits(60)
    assert await park.arrives(read, waits_s=NEXT_DRIVER_S + 1) == 1


@pytest.mark.parametrize("plates", [(ANNA, BEN), (BEN, ANNA)], ids=["behind", "beside"])
@pytest.mark.parametrize("apart_s", [0, 3_600])
async def test_exit_opens_if_one_of_two_plates_in_view_has_paid(
    park: CameraPark, plates: tuple[str, str], apart_s: int
) -> None:
    anna = await park.parks(ANNA)
    await park.skips(apart_s)
    ben = await park.parks(BEN)
    for plate in plates:
        await park.arrives(plate, waits_s=20)
    await park.pays(anna)
    assert park.openings() == 1
    await park.goes()
    assert (park.stays, park.backend.faults) == ([ben.dialogue], {})


async def test_two_paid_cars_read_in_one_frame_each_get_their_own_opening(park: CameraPark) -> None:
    anna, ben = await park.parks(ANNA), await park.parks(BEN)
    await park.pays(ben)
    await park.pays(anna)
    park.camera("exit").take_plates = iter([[ANNA, BEN], *[[]] * 1_000]).__next__  # In one frame.
    await park.arrives(UNREAD)
    park.exit.vehicle_leaves()
    await park.waits(1)
    assert park.stays == [ben.dialogue]
    assert await park.arrives(UNREAD) == 2


async def test_paid_driver_who_asks_again_gets_out_although_another_plate_was_read(
    park: CameraPark,
) -> None:
    """Only the car behind was read."""
    anna = await park.parks(ANNA)
    await park.parks_for_days(BEN)
    await park.arrives(BEN)
    await park.pays(anna)
    assert park.openings() == 0
    await park.taps(anna)
    assert park.openings() == 1


async def test_plate_of_the_car_behind_at_the_entry_does_not_mix_up_sessions(
    park: CameraPark,
) -> None:
    await park.arrives(ANNA, "entry", waits_s=20)
    await park.arrives(BEN, "entry", waits_s=5)
    anna = await park.buys()
    await park.goes("entry")
    await park.parks(BEN)
    assert (park.openings("entry"), len(park.stays), park.backend.faults) == (2, 2, {})

    await park.pays(anna)
    assert await park.arrives(ANNA) == 1


# --- at the entry


@pytest.mark.parametrize("buys", [True, False])
async def test_car_let_in_on_the_next_drivers_payment_is_reported_to_staff_unless_it_pays_too(
    park: CameraPark, *, buys: bool
) -> None:
    """Ben pays behind Anna, and asks again."""
    ben = await park.parks(ANNA)
    await park.arrives(BEN, "entry")
    await park.asks_for_entry(ben)
    await park.goes("entry")
    if buys:
        await park.buys()
    await park.skips(STRANGER_S)
    await park.tidies()
    assert park.openings("entry") == 2
    assert (len(park.stays), len(park.backend.to_check)) == (1 + buys, 1 - buys)

    await park.pays(ben)
    assert await park.arrives(BEN) == 1


async def test_second_session_for_the_same_car_at_the_entry_is_refused(park: CameraPark) -> None:
    await park.arrives(ANNA, "entry")
    await park.buys()
    with pytest.raises(PassbackError, match="the car in front has a parking session already"):
        await park.buys()
    assert (park.openings("entry"), len(park.stays)) == (1, 1)


async def test_unread_car_in_a_tight_queue_does_not_inherit_the_previous_plate(
    park: CameraPark,
) -> None:
    """The sensor sees no gap, and the second plate is dirty."""
    await park.arrives(ANNA, "entry")
    await park.buys()
    await park.waits(PASS_S)
    await park.buys()
    assert [car.plate is None for car in park.backend.cars] == [False, True]


# --- counts that do not add up


async def follows(park: CameraPark, plate: str) -> None:
    """Let the car at the open exit leave, and another one follow it."""
    park.exit.vehicle_leaves()
    await park.waits(1)
    await park.arrives(plate)
    await park.goes()


async def test_plate_recorded_as_inside_may_enter_and_its_old_session_is_listed_for_staff(
    park: CameraPark,
) -> None:
    earlier = await park.parks_for_days(BEN)
    again = await park.parks(BEN)
    assert park.stays == [again.dialogue]
    assert [line.session for line in park.backend.to_check] == [earlier.dialogue.hex()]


async def test_hard_anti_passback_refuses_a_second_session_for_the_same_plate() -> None:
    park = CameraPark(passback=Passback.HARD)
    await park.backend.open()
    ben = await park.parks(BEN)
    await park.arrives(BEN, "entry")
    with pytest.raises(PassbackError, match="already has a stay here"):
        await park.buys()
    assert (park.openings("entry"), park.stays) == (1, [ben.dialogue])
    await park.backend.close()


async def test_car_that_tailgates_out_is_presumed_gone_and_other_parked_cars_are_not(
    park: CameraPark,
) -> None:
    anna, ben, carl = [await park.parks(plate) for plate in (ANNA, BEN, CARL)]
    await park.arrives(ANNA)
    await park.pays(anna)
    await follows(park, BEN)
    assert [car.stay for car in park.backend.presumed_gone] == [ben.dialogue]
    assert [(car.stay, car.may_have_left_us) for car in park.backend.cars] == [
        (carl.dialogue, None)
    ]


# --- without a working sensor


def silence_exit_sensor(park: CameraPark) -> None:
    async def silent() -> bool:
        raise DriverSilentError("it is silent")

    park.exit.vehicle_present = silent


async def test_camera_controls_the_exit_while_the_vehicle_sensor_is_silent(
    park: CameraPark,
) -> None:
    """A payment in a bay opens nothing, not even for another car at the exit."""
    ben, anna = await park.parks_for_days(BEN), await park.parks(ANNA)
    silence_exit_sensor(park)
    await park.pays(anna)
    await park.arrives(BEN, waits_s=2 * NEXT_DRIVER_S)
    assert (park.openings(), len(park.stays)) == (0, 2)

    assert await park.arrives(ANNA) == 1
    assert park.stays == [ben.dialogue]


async def test_camera_keeps_an_unpaid_car_in_while_the_sensor_is_ignored_after_a_tight_queue(
    park: CameraPark,
) -> None:
    """The sensor sees no gap, so it is ignored in the end."""
    await park.parks_for_days(BEN)
    plates = (ANNA, CARL, "B-QW 555", "S-TU 789")
    *queue, friend = [await park.parks(plate) for plate in plates]
    for plate, terms in zip(plates, queue, strict=False):
        await park.arrives(plate, waits_s=PASS_S)
        await park.pays(terms)
    assert await park.arrives(BEN, waits_s=NEXT_DRIVER_S) == MISSED_MAX
    assert "always detects a car" in park.backend.faults["exit"]

    await park.pays(friend)
    await park.waits(NEXT_DRIVER_S)
    assert park.openings() == MISSED_MAX


async def test_paid_car_with_an_unread_plate_gets_out_by_asking_again_while_the_sensor_is_down(
    park: CameraPark,
) -> None:
    """If it asked from a bay, its session resumes when the exit sees it."""
    await park.parks(BEN)
    anna = await park.parks(ANNA)
    silence_exit_sensor(park)
    await park.arrives(BEN, waits_s=WAIT_S + 1)  # It backs off unnoticed.
    await park.pays(anna)
    await park.taps(anna)
    assert (park.openings(), len(park.stays)) == (1, 1)

    await park.skips(5 * DAY_S)
    await park.tidies()
    await park.pays(await park.parks(CARL))
    assert await park.arrives(ANNA, waits_s=2 * NEXT_DRIVER_S) == 1
    assert (await park.taps(anna)).tariff.cost(Usage()) > 4 * 24 * HOUR_PRICE


# --- personal data, and settings


async def test_plate_is_stored_only_as_hashes_that_are_deleted_soon_after_exit(
    park: CameraPark,
) -> None:
    async def written() -> bytes:
        return b"".join((await park.backend._site.ports.journal.notes("")).values())

    with capture_logs() as lines:
        anna = await park.parks(ANNA)
        (parked,) = park.backend.cars
        hashes = [parked.plate.whole, *parked.plate.shortened]
        during = await written()
        assert all(each in during for each in hashes)
        assert "KANN" not in f"{during} {park.backend.status}".replace("-", "")

        await park.arrives(ANNA)
        await park.pays(anna)
        await park.goes()
        await park.skips(TOO_SLOW_S)
        await park.tidies()
    after = await written()
    assert not any(each in after for each in hashes)
    assert "NN" not in str(lines)


def test_plate_hashes_match_despite_one_misread_character() -> None:
    chance, characters = random.Random(1), string.ascii_uppercase + string.digits

    def plate(text: str, key: bytes = b"k") -> Plate | None:
        return Plate.of_text(text, key=key)

    for _ in range(200):
        text, at = "".join(chance.choices(characters, k=7)), chance.randrange(7)
        wrong = chance.choice(characters)
        for read in (text[:at] + wrong + text[at + 1 :], text[:at] + text[at + 1 :], wrong + text):
            assert plate(text).resembles(plate(read))
        assert plate(text) == plate(" - ".join(text.lower()))
        assert not plate(text).resembles(plate(text, b"another key"))
        assert not plate(text).resembles(plate("".join(chance.choices(characters, k=7))))
    assert [plate(text) for text in ("", "A-1", "?" * 7, "A" * 17)] == [None] * 4


def test_camera_without_a_sensor_or_at_only_some_barriers_is_refused() -> None:
    with pytest.raises(ValueError, match="barrier 'exit' has no camera, although others have one"):
        car_park(entry=BARRIER, exit=BarrierSettings(driver=LOOP_GATE))
    with pytest.raises(InputError, match="'entry' has a camera but no vehicle sensor"):
        CameraPark(entry=BarrierSettings(camera=CAMERA))
