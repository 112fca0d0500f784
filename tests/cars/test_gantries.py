"""A real car passes under a gantry at 130 km/h."""

from unittest.mock import patch

import msgspec
import pytest

from ledger_core import TOKEN, Currency, RefusedError
from parking_agent import TollPricing
from tangleway.cli.wallet.tax_table import CarPurchase
from tangleway.negotiation import DialogueState, SessionReceipt
from tangleway.records import FinishedSession
from tangleway.runtime.accounts import SellerAccounts
from tests.cars.road import TOLL, entry_of, place, trip
from tests.cars.toll_road import GantryCamera, TollSeller, backup_of, outage, restore
from tests.visits.virtual_time import MINUTE, wait

GANTRY_M, STEP_M, STRANGER = 1_080, 36, "F-RE 2024"


async def gantry_and_car(road, *, gantry=None, **settings):
    seller = await TollSeller.gantry(road, at_m=GANTRY_M, **(gantry or {}))
    car = await road.car(**({"sellers": [entry_of("ring")]} | settings))
    car.report_nothing()
    await wait(1)
    return seller, car


async def drive(car, from_m=0, to_m=2 * GANTRY_M, *, every_s=1):
    step_m = STEP_M if to_m > from_m else -STEP_M
    for second, at_m in enumerate(range(from_m, to_m, step_m)):
        if at_m == GANTRY_M and step_m > 0:
            GantryCamera.passing.append(car.plate.replace("-", " ").lower())
        if second % every_s == 0:
            report(car, at_m)
        await wait(1)


def report(car, at_m):
    car.agent.report(latitude=place(at_m)[0], longitude=place(at_m)[1])


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("every_s", [1, 15])
async def test_each_crossing_is_paid_once_and_only_the_non_paying_car_is_listed_as_unpaid(
    road, every_s
):
    gantry, car = await gantry_and_car(road)
    GantryCamera.passing += [STRANGER, STRANGER]
    await drive(car, every_s=every_s)
    await drive(car, 2 * GANTRY_M, 0, every_s=every_s)
    assert car.spent == TOLL
    await drive(car, every_s=every_s)
    assert (car.spent, gantry.unpaid) == (2 * TOLL, [STRANGER])
    assert [line.split()[0] for line in car.lines] == ["Paid", "Paid"]


@trip
async def test_position_that_jumps_back_over_the_gantry_pays_no_second_toll(road):
    _, car = await gantry_and_car(road)
    for at_m in (900, 1_000, 1_100, 1_000, 1_200, 1_300):
        report(car, at_m)
        await wait(3)
    assert car.spent == TOLL


@trip
async def test_car_does_not_pay_a_gantry_that_is_not_among_its_trusted_sellers(road):
    gantry, car = await gantry_and_car(road, sellers=[])
    await drive(car)
    assert (car.spent, gantry.unpaid) == (0, ["m an 4711"])
    assert "it is not listed" in car.lines[0]


@pytest.mark.heavy
@trip
async def test_toll_crossed_without_network_coverage_is_paid_after_a_restart(road):
    gantry, car = await gantry_and_car(road)
    async with outage(road.town):
        await car.restart()
        await drive(car)
        assert car.lines == ["The toll at ring will be paid later: the car cannot reach the node."]
        await gantry.stop()
        await car.restart(after_s=20 * MINUTE)
    await wait(MINUTE)
    assert (car.spent, len(gantry.unpaid)) == (0, 1)
    await gantry.start()
    await wait(MINUTE)
    await car.restart()
    await wait(MINUTE)
    assert (car.spent, gantry.unpaid) == (TOLL, [])


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("is_accepted", [True, False])
async def test_a_crash_and_an_outage_during_the_payment_cost_one_toll(road, is_accepted):
    gantry, car = await gantry_and_car(road)
    gantry.link.is_cut, road.town.ledger.lost_transfer = not is_accepted, 10**9 * is_accepted
    await drive(car, to_m=GANTRY_M + 200)
    await car.restart()
    await wait(2 * MINUTE)
    gantry.link.is_cut, road.town.ledger.offline = False, 0
    await wait(2 * MINUTE)
    assert (car.spent, gantry.unpaid) == (TOLL, [])


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("price", [0, 1])
async def test_toll_paid_late_uses_the_time_of_day_rate_of_the_crossing(road, price):
    """The road's clock begins at 18:00 UTC."""
    rate = {"from_time": "18:00", "until_time": "18:03", "classes": {"car": price * TOKEN}}
    pricing = msgspec.convert({"classes": {"car": 3 * TOKEN}, "rates": [rate]}, TollPricing)
    gantry, car = await gantry_and_car(road, gantry={"pricing": pricing})
    async with outage(road.town):
        await drive(car)
        assert len(gantry.unpaid) == price
        await wait(4 * MINUTE)
    await wait(MINUTE)
    assert (car.spent, gantry.unpaid) == (price, [])


@pytest.mark.heavy
@trip
async def test_toll_above_the_owners_limit_is_paid_once_the_limit_is_raised(road):
    _, car = await gantry_and_car(road, purse={"toll_max": "1"})
    await drive(car)
    (line,) = car.lines
    assert (car.spent, "toll_max" in line) == (0, True)
    del car.settings["purse"]
    await car.restart()
    await car.until(lambda: car.spent == TOLL)


@trip
@pytest.mark.parametrize("call_at_m", [GANTRY_M - 360, GANTRY_M + 360])
async def test_api_call_and_position_reports_for_one_crossing_pay_one_toll(road, call_at_m):
    gantry, car = await gantry_and_car(road)
    await drive(car, to_m=call_at_m)
    bought = await car.agent.toll("ring")
    await drive(car, call_at_m)
    assert (bought.paid, car.spent, gantry.unpaid) == (TOLL, TOLL, [])
    assert bought.receipt.is_file()
    await car.agent.toll("ring")
    assert car.spent == 2 * TOLL


@trip
async def test_toll_call_over_its_price_limit_is_dropped_but_one_in_an_outage_is_paid_later(road):
    _, car = await gantry_and_car(road)
    with pytest.raises(RefusedError, match="limit"):
        await car.agent.toll("ring", at_most=1)
    async with outage(road.town):
        for _ in range(2):
            bought = await car.agent.toll("ring")
            assert (bought.paid, "pays later" in bought.reason) == (0, True)
    await wait(MINUTE)
    assert car.spent == TOLL


@trip
async def test_agent_warns_once_that_its_position_source_is_too_slow(road):
    _, car = await gantry_and_car(road)
    await drive(car, -12_000, 0, every_s=60)
    (line,) = car.lines
    assert "gantry ring without paying: its source is too slow" in line


@trip
@pytest.mark.parametrize(
    ("first_gap_s", "before_m", "spent"), [(60, 1_000, 0), (60, 300, TOLL), (15, 1_000, TOLL)]
)
async def test_car_with_infrequent_positions_pays_only_on_enough_evidence_that_it_crossed(
    road, first_gap_s, before_m, spent
):
    _, car = await gantry_and_car(road)
    for at_s, gap_s in ((-first_gap_s, first_gap_s), (0, 60), (60, 5)):
        report(car, GANTRY_M - before_m + at_s * STEP_M)
        await wait(gap_s)
    (line,) = car.lines
    assert (car.spent, "no positions came for 60 s" in line) == (spent, not spent)
    assert line.endswith("a source that reports a position at least every 15 s.") == (not spent)


@pytest.mark.heavy
@trip
async def test_long_position_gap_around_the_gantry_pays_nothing_and_notifies_the_owner(road):
    _, car = await gantry_and_car(road)
    for at_m in (0, 3_000):
        report(car, at_m)
        await wait(6 * MINUTE)
    (line,) = car.lines
    assert (car.spent, "no positions came for 360 s" in line) == (0, True)


@trip
async def test_a_gantry_that_the_owner_removes_from_the_list_gets_no_late_payment(road):
    _, car = await gantry_and_car(road)
    async with outage(road.town):
        await drive(car)
        car.settings["sellers"] = ["ring@" + "0" * 12]
        await car.restart()
    await wait(MINUTE)
    assert (car.spent, car.lines[-1]) == (0, "Nothing bought at ring: it is no longer listed.")


@trip
async def test_car_stops_trying_to_pay_an_outstanding_toll_after_thirty_days(road):
    _, car = await gantry_and_car(road)
    async with outage(road.town):
        await drive(car)
        with patch("vehicle_agent.real.crossings.US_PER_DAY", 4 * 10**6):
            await car.restart()
            await wait(MINUTE)
            assert "paid later" in car.lines[-1]
            await wait(MINUTE)
    await car.restart()
    await wait(10)
    assert (car.spent, "unpaid for 30 days" in car.lines[-1]) == (0, True)


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("is_undecided", [False, True])
async def test_car_restored_from_a_backup_does_not_pay_the_same_crossing_again(road, is_undecided):
    gantry, car = await gantry_and_car(road)
    async with outage(road.town):
        await car.agent.toll("ring")
        backup = backup_of(road, "anna")
    gantry.link.is_cut = gantry.link.loses_only_answers = is_undecided
    await car.until(lambda: car.spent == TOLL)
    await gantry.stop()
    await gantry.start()
    await restore(car, backup)
    await wait(40)
    gantry.link.is_cut = False
    await wait(40)
    assert car.spent == TOLL


@pytest.mark.heavy
@trip
async def test_a_late_toll_has_the_price_and_time_of_its_crossing_after_a_price_change(road):
    gantry, car = await gantry_and_car(road)
    async with outage(road.town):
        crossed_s = road.clock.now_us() / 1e6
        await car.agent.toll("ring")
        await gantry.stop()
        await wait(MINUTE)
    higher = TollPricing(classes={"car": 4 * TOKEN})
    gantry.settings = msgspec.structs.replace(gantry.settings, pricing=higher)
    await gantry.start()
    await wait(MINUTE)
    bought = await car.agent.toll("ring")
    assert (bought.paid, car.spent) == (TOLL, TOLL)

    (sale,) = await road.town.journals["ring"].sales(0)
    booked = SellerAccounts.of({}).booked(sale, DialogueState.decode(sale.snapshot))
    proof = SessionReceipt.parse(bought.receipt.read_bytes())
    purchase = await road.town.journals["anna"].session(sale.dialogue)
    assert [
        booked.began_us / 1e6,
        FinishedSession.of_receipt(proof, with_tolls=True).ended_at_us / 1e6,
        CarPurchase.of(purchase, car="anna", currency=Currency()).time.timestamp(),
    ] == pytest.approx([crossed_s] * 3, abs=5, rel=0)
    assert (await car.agent.toll("ring")).paid == 4


@trip
async def test_unpaid_plates_still_expire_after_the_camera_is_removed(road):
    gantry = await TollSeller.gantry(road, at_m=GANTRY_M)
    GantryCamera.passing.append(STRANGER)
    await wait(1)
    await gantry.stop()
    file = road.folder / "ring.plates"
    with patch("parking_agent.gantries.unpaid_crossings.KEPT_US", 30 * MINUTE * 10**6):
        await TollSeller.gantry(road, at_m=GANTRY_M, has_camera=False)
        assert STRANGER.encode() in file.read_bytes()
        await wait(61 * MINUTE)
    assert STRANGER.encode() not in file.read_bytes()
