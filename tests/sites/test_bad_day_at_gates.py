"""Sites with real processes: free crossings, queues, and tolls that are paid after a gantry."""

import asyncio
import os
import re
import signal
from contextlib import contextmanager

import pytest

from tests.integration.support.whole_site import owner_in, wait_for
from tests.sites.gate_site import create, drive_through, passes, pay_toll, receipt_on

pytestmark = pytest.mark.timeout(600)

CLASSES = 'pricing.classes = { car = "2.50", truck = "9.00", motorcycle = "0" }'

PLATE, OTHER = "TEST1234", "F-RE2024"


def open_gate(owner, *options):
    create(owner, ["toll"], *options)
    owner.edit(r'pricing.classes.car = "2.50"', CLASSES)
    owner.start()


@contextmanager
def frozen_node(owner):
    process = int(re.findall(r"(?:ledger|node) runs.*process (\d+)", owner.said)[-1])
    os.kill(process, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(process, signal.SIGCONT)


def test_each_emulated_car_pays_and_a_free_class_crosses_without_the_node(tmp_path):
    async def cross_for_free(phone):
        async def tap():
            assert "/at/mill-toll/motorcycle" in await phone.load("/at/mill-toll")
            await phone.load("/at/mill-toll/motorcycle")
            assert "free " not in await asyncio.to_thread(owner.do, "gate show")
            assert passes(owner, "gate") == 1
            assert "The barrier opens" in await phone.tap()

        await drive_through(owner, "gate", tap)

    with owner_in(tmp_path) as owner:
        open_gate(owner)
        owner.do("site drive gate")
        assert re.search("Vehicle class</th> <td>car", pay_toll(owner))
        wait_for(lambda: "a car has waited" in owner.do("gate show"), "the second car")
        with frozen_node(owner):
            owner.on_phone(cross_for_free)

        assert "free      motorcycle: 1" in owner.do("gate show")
        assert "free crossings, motorcycle: 1" in owner.do("site report")
        assert "Vehicle class car" in owner.do("receipt show 1")
        head, row = owner.do("sessions export").splitlines()
        assert (head.split(",")[-2], row.split(",")[-2]) == ("class", "car")
        assert "0.50" in owner.do("site refund 1 --amount 0.50 --reason test")


def test_toll_paid_by_phone_settles_a_gantrys_crossing_and_staff_clear_the_rest(tmp_path):
    def pay(plate, vehicle_class="car"):
        async def visit(phone):
            await phone.load(f"/at/mill-toll/{vehicle_class}")
            assert "Type the number plate" in await phone.tap(code=owner.card, plate=" ")
            await phone.tap(code=owner.card, plate=plate)
            paid = await phone.until("The toll is paid")
            assert plate not in phone.address + paid + await receipt_on(phone)
            return re.sub(r'/sale/[\w-]+|holds [\d.]+|amount="\d+">Your card', "", paid)

        return owner.on_phone(visit)

    with owner_in(tmp_path) as owner:
        open_gate(owner, "--gantry", "--location", "48.14,11.59", "--heading", "90")
        for plate in (PLATE, OTHER):
            owner.do(f"site drive gate --plate {plate}")
        wait_for(lambda: OTHER in owner.do("gate unpaid"), "both plates")
        assert "<form" not in owner.on_phone(lambda phone: phone.load("/at/mill-toll/motorcycle"))

        assert pay("test 1234", "truck") == pay("NOBODY 1", "truck")
        listed = owner.do("gate unpaid")
        assert (PLATE in listed, OTHER in listed) == (False, True)
        (session,) = re.findall(r"(\w{8}) +truck +9.00", listed)
        assert "settles no crossing" in owner.do("gate show")
        assert owner.do("sessions list").count("mill-toll, truck") == 2

        owner.do(f"gate refund {session} --reason typo")
        assert "no unpaid crossing" in owner.attempt(f"gate settle {PLATE} --reason x").stderr
        waived = owner.do(f"gate waive {OTHER} --reason 'ambulance {OTHER.lower()}'")
        assert "1 crossing is waived" in waived
        assert owner.do("gate unpaid").strip() == "there are no unpaid crossings"
        assert "waive (ambulance ***)" in owner.do("gate show")

    kept = b"".join(file.read_bytes() for file in tmp_path.rglob("*") if file.is_file()).upper()
    assert not re.search(rb"TEST ?1234|NOBODY ?1|F-RE2024", kept)
