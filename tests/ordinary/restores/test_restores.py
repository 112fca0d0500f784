"""Restored charging sites and car parks bill nobody twice or for another, and strand nobody."""

from dataclasses import replace

import pytest

from tests.ordinary.restores.judge import findings
from tests.ordinary.restores.machine import Record, Visit
from tests.ordinary.restores.plan import RECOVERY_S, Car, Story, generated_story
from tests.ordinary.restores.stage import play
from tests.support.shares import slow_after

pytestmark = pytest.mark.heavy

TIMES = {"backup_s": 150, "loss_s": 400, "restore_s": 430}
END_S = TIMES["restore_s"] + RECOVERY_S

STAYS = Car(0, END_S)
LEAVES = Car(0, 200)
COMES_LATER = Car(250, END_S)


def played_rightly(device, *cars, **more):
    story = Story(device=device, cars=cars, **TIMES | more)
    record = play(story)
    assert findings(story, record) == []
    return [record.visits[each] for each in cars]


@pytest.mark.seeds(*slow_after(1, [855004, 11, 13, 855092, 855016, 855051, 6, 10, 15, 22, 26]))
def test_generated_restore_is_right(seed):
    story = generated_story(seed)
    assert findings(story, play(story)) == []


@pytest.mark.parametrize("device", slow_after(1, ["ocpp16", "ocpp201", "alfen"]))
def test_car_that_has_stayed_keeps_its_power_beyond_the_cap(device, monkeypatch):
    monkeypatch.setattr("charger_agent.sale.waivers.WAIVED_WH_MAX", 100)
    (visit,) = played_rightly(device, STAYS, crashes_after_s=1)
    assert visit.is_served
    assert 0 < visit.paid <= visit.used_until_backup + 0.01


@pytest.mark.parametrize("kiosk_later_s", slow_after(1, [60, -60]))
def test_car_keeps_its_power_if_the_kiosks_journal_is_from_another_moment(kiosk_later_s):
    (visit,) = played_rightly("ocpp16", STAYS, kiosk_later_s=kiosk_later_s)
    assert visit.is_served


@pytest.mark.parametrize("device", slow_after(1, ["alfen", "ocpp16", "ocpp201"]))
def test_first_driver_does_not_pay_for_the_car_that_is_plugged_in_by_now(device):
    first, second = played_rightly(device, LEAVES, COMES_LATER)
    assert 0 < first.paid <= first.used_until_backup + 0.01
    assert second.is_served


def test_sale_that_a_surviving_ledger_shows_as_paid_is_not_refunded():
    (visit,) = played_rightly("ocpp16", replace(LEAVES, has_agent=True), keeps_ledger=True)
    assert visit.paid == pytest.approx(visit.used, abs=0.02)


@pytest.mark.parametrize(
    "rules", slow_after(1, [{"lost_ticket_price": 20, "has_hard_passback": True}, {}])
)
def test_parked_cars_get_out_and_pay_nothing_for_the_lost_time(rules):
    visits = played_rightly("car park", STAYS, replace(LEAVES, outlet=2), COMES_LATER, **rules)
    assert all(each.paid > 0 for each in visits)


def test_car_that_only_the_surviving_kiosk_knows_leaves_right_after_the_restore():
    (visit,) = played_rightly("car park", Car(200, 450), keeps_ledger=True, keeps_kiosk=True)
    assert visit.is_served


@pytest.mark.parametrize(
    ("visit", "more", "complaint"),
    [
        ({"paid": 1.1}, {}, "1.10 € for 1.00 €"),
        ({"paid": 0.5, "was_served_at_backup": True}, {}, "beyond the backup's reading"),
        ({"is_served": False}, {}, "was not served"),
        ({}, {"open_holds": 1}, "still on hold"),
        ({}, {"unlisted_wh": {1: 500}}, "nor listed as unsold"),
    ],
)
def test_judge_notices_a_planted_error(visit, more, complaint):
    story = Story(device="ocpp16", cars=(STAYS,), **TIMES)
    record = Record(visits={STAYS: Visit(used=1, used_until_backup=0.2, **visit)}, **more)
    (found,) = findings(story, record)
    assert complaint in found


def test_judge_notices_a_second_receipt_for_a_payment_that_has_survived():
    story = Story(device="ocpp16", cars=(), keeps_ledger=True, **TIMES)
    assert findings(story, Record(second_receipts=1)) == ["1 sales have a second receipt"]
