"""Only a visitor who can show an id when the page calls for it can link that id."""

import pytest

from ledger_core.units import US_PER_S
from tangleway.kiosk import KioskSettings
from tangleway.kiosk.link_requests import ANSWERS_NEEDED, LinkRequest, LinkRequests
from tangleway.runtime import ManualClock

STRANGERS = [f"stranger {number}" for number in range(50)]


class Outlet:
    """An outlet at which one id is shown, while strangers keep asking from far away."""

    def __init__(self, *, is_car: bool) -> None:
        self.clock, self.is_car = ManualClock(), is_car
        self.requests = LinkRequests(self.clock)
        self.ask(*STRANGERS)

    @property
    def open(self) -> dict[str, LinkRequest]:
        return {each.payer: each for each in self.requests.at("mill", ["1"])}

    @property
    def proved(self) -> list[str]:
        return [payer for payer, each in self.open.items() if each.read_us]

    def ask(self, *payers: str) -> None:
        for payer in set(payers) - set(self.open):
            self.requests.add(payer, seller="mill", place="1", daily_limit=1, is_present=False)

    def wait(self, time_s: int) -> None:
        self.clock._now_us += time_s * US_PER_S

    def show(self, *, ago_s: int = 0) -> None:
        self.ask(*STRANGERS)
        shown_us = self.clock.now_us() - ago_s * US_PER_S
        self.requests.record_id(self.open.values(), "id", is_car=self.is_car, shown_us=shown_us)

    def wait_for_call(self, payer: str) -> None:
        while self.open[payer].check.call_left_s(payer, self.clock.now_us()) is None:
            self.wait(2)


@pytest.fixture(params=["card", "car"])
def outlet(request: pytest.FixtureRequest) -> Outlet:
    return Outlet(is_car=request.param == "car")


def test_only_the_visitor_who_follows_the_page_remains(outlet: Outlet) -> None:
    """The station reads the id twice each time."""
    outlet.ask("anna")
    outlet.show()
    while not outlet.proved:
        outlet.wait_for_call("anna")
        outlet.wait(3)
        outlet.show()
        outlet.wait(1)
        outlet.show()
    assert outlet.proved == ["anna"]


@pytest.mark.parametrize("after_s", range(5, 130, 15))
def test_no_stranger_gets_an_id_that_is_shown_twice(outlet: Outlet, after_s: int) -> None:
    """Its owner pays, and confirms the charge."""
    outlet.show()
    outlet.wait(after_s)
    outlet.show()
    assert not outlet.proved


def test_a_car_that_is_read_again_answers_no_call() -> None:
    outlet = Outlet(is_car=True)
    for ago_s in range(0, 600, 10):
        outlet.show(ago_s=ago_s)
        assert not outlet.proved
        outlet.wait(10)


@pytest.mark.parametrize("mistake", ["too early", "too late"])
def test_a_showing_outside_of_the_call_ends_the_request(mistake: str) -> None:
    outlet = Outlet(is_car=False)
    outlet.ask("anna")
    outlet.show()
    request = outlet.open["anna"]
    if mistake == "too early":
        request.check._from_us += US_PER_S  # The shortest pause would be over by then.
        outlet.wait(5)
    else:
        outlet.wait_for_call("anna")
        outlet.wait(13)
    outlet.show()
    assert "anna" not in outlet.open


@pytest.mark.parametrize(("plugged_s", "is_answer"), [(35, True), (42, False)])
def test_a_car_may_send_its_id_after_the_call(plugged_s: int, *, is_answer: bool) -> None:
    """The page asks only for the cable, and the car needs 20 seconds more."""
    outlet = Outlet(is_car=True)
    outlet.ask("anna")
    outlet.show()
    outlet.wait_for_call("anna")
    outlet.wait(plugged_s + 20)
    outlet.show(ago_s=20)
    assert ("anna" in outlet.open) is is_answer


@pytest.mark.parametrize(
    ("address", "listen", "is_local"),
    [
        ("http://127.0.0.1:8080", "127.0.0.1:8080", True),
        ("http://127.0.0.1:8080", "0.0.0.0:8080", False),
        ("https://charge.example", "127.0.0.1:8080", False),
        ("http://127.0.0.1.example", "127.0.0.1:8080", False),
    ],
)
def test_only_a_kiosk_that_no_stranger_reaches_is_local(
    address: str, listen: str, *, is_local: bool
) -> None:
    settings = KioskSettings(card="", sellers=("mill",), address=address, listen=listen)
    assert settings.is_local is is_local


def test_a_local_kiosk_calls_after_the_shortest_pause(outlet: Outlet) -> None:
    outlet.requests = LinkRequests(outlet.clock)
    outlet.requests.call_without_pauses()
    outlet.ask("anna")
    for _ in range(1 + ANSWERS_NEEDED):
        shown_us = outlet.clock.now_us()
        requests = outlet.open.values()
        outlet.requests.record_id(requests, "id", is_car=outlet.is_car, shown_us=shown_us)
        outlet.wait(5)
    assert outlet.proved == ["anna"]
