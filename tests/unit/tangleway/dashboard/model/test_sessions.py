"""Sessions, as both sides tell of them: the ladder of offers, vouchers, ends."""

import pytest

from tangleway.dashboard.drawing.words import price_cell
from tangleway.dashboard.model import Model, ShownSession, purchase_step_words, stage, take
from tangleway.dashboard.model.purchase_steps import price_words
from tangleway.dashboard.model.sessions import MOVES_KEPT, SESSIONS_KEPT, STAGES
from tangleway.negotiation import State
from tests.support.dashboard.received import at, began, key, model_of, news, said, session


def only(model: Model) -> ShownSession:
    [one] = model.sessions.values()
    return one


def test_session_partner_is_shown_by_key_until_its_name_is_known() -> None:
    model = model_of(session(0, "called"))
    assert (only(model).buyer, only(model).seller) == ("anna", f"{key('berta')[:8]}…")
    model = model_of(session(0, "called"), session(1, "called", by="berta"))
    assert (only(model).buyer, only(model).seller) == ("anna", "berta")
    model = model_of(began(), session(0, "called"))
    assert only(model).seller == "berta"


def test_message_reported_by_sender_and_receiver_is_listed_once() -> None:
    ladder = only(
        model_of(
            said(1, "cfp", 0),
            said(1.1, "cfp", 0, agent="berta", way="heard"),
            said(1.2, "propose", 0, agent="berta", prices={"energy": 480_000}),
            said(1.3, "propose", 0, way="heard", prices={"energy": 480_000}),
            said(2, "counter", 1, prices={"energy": 420_000}),
        )
    ).moves
    assert [(move.by, move.name, move.is_heard) for move in ladder] == [
        ("buyer", "cfp", True),
        ("seller", "propose", True),
        ("buyer", "counter", False),
    ]
    assert [move.price("charge") for move in ladder] == [None, 480_000, 420_000]


def test_late_update_neither_lowers_quantities_nor_reopens_an_ended_session() -> None:
    model = model_of(
        session(1, "delivering", billed=300, quantity=9, slice=50),
        session(2, "settled", by="berta", ended=True, paid=300, transactions=[key("t1")]),
        session(3, "closing", billed=250, quantity=8),
    )
    one = only(model)
    assert (one.state, one.ended, one.billed, one.quantity) == ("settled", True, 300, 9)
    assert one.transactions == (key("t1"),)
    assert one.since_us == at(2)


def test_late_update_from_the_other_party_does_not_revert_the_session_state() -> None:
    reported = (session(1, "offered"), session(2, "countered"), session(3, "offered"))
    model = model_of(began(), *reported)
    assert only(model).state == "offered"
    take(model, session(4, "confirmed"))
    take(model, session(5, "accepted", by="berta"))
    assert only(model).state == "confirmed"
    take(model, session(6, "paused for lunch"))
    assert only(model).state == "paused for lunch"
    assert [line.text for line in model.log.lines].count("books a charge at berta") == 1


def test_payment_reported_by_both_parties_is_counted_once() -> None:
    reported = {"ended": True, "paid": 300}
    model = model_of(
        began(), session(1, "settled", **reported), session(2, "settled", by="berta", **reported)
    )
    assert (model.agents["anna"].paid, model.agents["berta"].earned) == (300, 300)


def test_failed_session_is_logged_with_its_sanitised_reason() -> None:
    model = model_of(began(), session(1, "failed", ended=True, reason="no\x1b[2J power"))
    assert model.log.lines[-1].text == "and berta fail: no [2J power"


def test_long_message_history_drops_old_vouchers_and_keeps_the_negotiation() -> None:
    vouchers = [said(2, "voucher", number) for number in range(2, MOVES_KEPT + 30)]
    one = only(model_of(said(0, "cfp", 0), said(1, "counter", 1), *vouchers))
    assert [move.name for move in one.moves[:3]] == ["cfp", "counter", "voucher"]
    assert (len(one.moves), one.forgotten) == (MOVES_KEPT, 30)
    assert one.vouchers[-1].number == MOVES_KEPT + 29


@pytest.mark.heavy
def test_session_limit_evicts_the_oldest_ended_session_and_keeps_running_ones() -> None:
    model = model_of(session(0, "delivering"))
    for number in range(SESSIONS_KEPT):
        take(model, session(1, "settled", dialogue=f"x{number}", ended=True))
    assert len(model.sessions) == SESSIONS_KEPT
    assert "d1" in model.sessions
    assert "x0" not in model.sessions
    assert model.evictions()["sessions"] == 1


def test_updates_without_a_session_id_are_ignored_and_invalid_fields_default() -> None:
    model = model_of(
        session(0, "called", dialogue=""),
        session(0, "called", dialogue=None),
        session(0, "", dialogue="d2", billed="much", transactions=7, slice=True),
    )
    assert only(model).dialogue == "d2"
    assert (only(model).billed, only(model).slice_amount) == (0, 0)


def test_every_session_state_has_a_display_label() -> None:
    assert set(STAGES) == {*State, "unknown"}
    assert stage(ShownSession(dialogue="d", state="future")) == "future"


def test_price_text_includes_the_start_fee_and_the_minimum() -> None:
    body = {"prices": {"energy": 480_000, "flat": 250_000}, "minimum": 1_000_000}
    fields = {"dialogue": "d1", "role": "seller", "way": "sent", "number": 1}
    offer = fields | {"performative": "propose", "body": body, "service": "charge"}
    state = fields | {"service": "charge", "state": "confirmed"}
    model = model_of(news(0, "mill", "said", **offer), news(1, "mill", "session", **state))
    [session] = model.sessions.values()
    assert price_words(session) == "0.25 + 0.48 a kWh, at least 1.00"
    assert price_cell(session) == "0.25+0.48"
    assert "0.25 + 0.48 a kWh" in purchase_step_words(session)


@pytest.mark.parametrize("service", ["charge", "park"])
def test_meter_and_voucher_messages_are_dropped_after_100_later_sales_have_ended(service):
    model = model_of(
        said(0, "cfp", 0, service=service),
        said(0, "meter", 0, agent="berta", index=0, energy_wh=5),
        said(0, "voucher", 1, index=0, amount=10),
    )

    def end_others(numbers, state):
        for number in numbers:
            take(model, session(1, state, dialogue=f"other {number}", ended=True))
        return [each.name for each in model.sessions["d1"].moves]

    assert end_others(range(100), "settled") == ["cfp", "meter", "voucher"], "it still runs"
    take(model, session(1, "settled", service=service, ended=True))
    assert end_others(range(100, 200), "rejected") == ["cfp", "meter", "voucher"], "only quotes"
    assert end_others(range(200, 300), "settled") == ["cfp"]
