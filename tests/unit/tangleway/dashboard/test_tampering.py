"""`T` checks a forged copy of a transaction with the ledger's verifiers, beside the original."""

import msgspec
import pytest

import ledger_core as core
from tangleway.dashboard.app import DashboardApp
from tangleway.dashboard.drawing.forgery_lines import NOT_RECEIVED, forgery_lines, original_of
from tangleway.dashboard.drawing.signs import Signs
from tangleway.dashboard.feeds.records import ReceivedEvent, observe
from tangleway.dashboard.model import Model, take, tangle
from tangleway.dashboard.observed import read_line, write_line
from tangleway.dashboard.tampering import NO_VALIDATORS, NOT_FINAL
from tangleway.dashboard.widgets.tangle_view import TangleView
from tangleway.node import AcceptedHeader, FinalHeader
from tests.support.dashboard.page_text import text
from tests.support.dashboard.received import at, began, model_of, news, records, refused
from tests.unit.tangleway.dashboard.still import StillViewer, is_ascii_screen, picture
from tests.unit.tangleway.dashboard.still_site import settled_picture

ANNA, BEN = (core.KeyPair.from_seed(bytes([seed]) * 32) for seed in (1, 2))

PARENTS = ((), (0, 0), (0, 1), (0, 1), (2, 2), (3, 1), (4, 5))
"""Each transaction's parents. Only 4 and 6 depend on 2."""


def signed_ledger():
    ledger, ids = [], []
    for number, parents in enumerate(PARENTS):
        record = core.transfer(
            ANNA,
            network=7,
            issued_at=at(number),
            parents=tuple(ids[each] for each in parents) or (core.ZERO, core.ZERO),
            target=BEN.public_key,
            valid_for=60,
            digest=bytes(range(32)),
            amount=1_500_000,
            sequence=number,
        ).tobytes()
        ledger.append(record)
        ids.append(core.id_of_record(record))
    return ledger, ids


LEDGER, IDS = signed_ledger()


def seen(*, final_size=7, first=0):
    """Return the model of a viewer that has read the ledger from a recording's lines."""
    header = AcceptedHeader(boot=1, number=0, first=first, at_us=at(8))
    events = [ReceivedEvent(header, b"".join(LEDGER[first:]))]
    if final_size:
        tree = core.Frontier()
        tree.append(IDS[:final_size])
        note = core.sign_checkpoint(BEN, core.Checkpoint("tangleway/t", final_size, tree.root()))
        header = FinalHeader(
            boot=1, number=0, size=final_size, signatures=1, signed_at_us=at(8), at_us=at(8)
        )
        events.append(ReceivedEvent(header, note.encode()))
    lines = (write_line(observe(event, at(8))) for event in events)
    model = model_of(began(keys={ANNA.public_key.hex(): "anna"}), *map(read_line, lines))
    return msgspec.json.decode(msgspec.json.encode(model), type=Model)


def original(model, position):
    return original_of(model, model.tangle.transactions[IDS[position].hex()])


@pytest.mark.parametrize("position", range(len(LEDGER)))
def test_unchanged_copy_passes_all_checks_and_one_more_base_unit_fails_them(position):
    true = original(seen(), position)

    assert true.record == LEDGER[position]
    assert [each.holds for each in true.check_copy(true.amount)] == [True] * 3
    assert [each.holds for each in true.check_copy(true.amount + 1)] == [False] * 3


@pytest.mark.parametrize("kept", range(1, len(LEDGER)))
def test_checkpoint_is_still_checked_after_old_transactions_were_deleted(monkeypatch, kept):
    monkeypatch.setattr(tangle, "TRANSACTIONS_KEPT", kept)
    true = original(seen(), 6)

    assert [true.check_copy(amount)[2].holds for amount in (true.amount, 1)] == [True, False]


@pytest.mark.parametrize(
    ("options", "why"),
    [
        ({"final_size": 0}, NO_VALIDATORS),
        ({"final_size": 2}, NOT_FINAL),
        ({"first": 1}, NOT_RECEIVED),
    ],
)
def test_checkpoint_that_cannot_be_checked_is_neither_right_nor_wrong(options, why):
    signature, _, checkpoint = original(seen(**options), 2).check_copy(1)

    assert (signature.holds, checkpoint.holds, checkpoint.why) == (False, None, why)


@pytest.mark.parametrize(
    ("observation", "words"),
    [(records(1, 0), "lacks the signed bytes"), (refused(1, 0), "refused")],
)
def test_old_recording_or_refused_transaction_says_what_cannot_be_shown(observation, words):
    model = model_of(observation)
    (tx,) = model.tangle.transactions.values()

    assert words in text(forgery_lines(model, tx, Signs())[1:])


@pytest.mark.heavy
@pytest.mark.parametrize("is_ascii", [False, True])
async def test_key_t_marks_the_descendants_and_its_checks_fit_every_size(is_ascii):
    app = DashboardApp(StillViewer(seen()), start="tangle", ascii=is_ascii)
    async with app.run_test(size=(80, 24)) as pilot:
        view = app.query_one(TangleView)
        view.choose(IDS[2].hex())
        await pilot.press("T")
        for size in ((80, 24), (120, 36), (200, 50)):
            await pilot.resize_terminal(*size)
            screen = await settled_picture(pilot)
            rows = view.text().splitlines()
            marked = [name for name, (x, y) in view._cells.items() if rows[y][x] in "✗x"]
            assert marked == [
                IDS[each].hex() for each in (2, 4, 6) if IDS[each].hex() in view._cells
            ]
            for words in (
                "15.00",
                "not signed by anna",
                "1 later one refers to the old id",
                "the validators signed another root",
                "2 later transactions on top of it. The ledger is unchanged.",
            ):
                assert words in screen
            assert is_ascii_screen(screen) == is_ascii
        assert len(marked) == 3

        await pilot.press("escape")
        assert (app.pane.NAME, "forged copy" in picture(app)) == ("tangle", False)


@pytest.mark.heavy
async def test_key_t_takes_a_final_payment_with_children_and_ends_with_the_next_t():
    app = DashboardApp(StillViewer(seen(final_size=5)), start="log")
    async with app.run_test(size=(80, 24)) as pilot:
        await pilot.press("T")
        assert app.pane.subject == IDS[3].hex()
        assert "forged copy" in await settled_picture(pilot)

        await pilot.press("T")
        assert "forged copy" not in picture(app)

        await pilot.press("left", "enter", "T")  # On the page of another transaction.
        assert app.pane.subject == IDS[2].hex()
        assert "forged copy" in await settled_picture(pilot)


@pytest.mark.heavy
@pytest.mark.parametrize(("start", "hold"), [("overview", 2), ("sessions", 6)])
async def test_key_t_prefers_a_buried_payment_to_a_purchase_that_nobody_has_selected(start, hold):
    model = seen(final_size=5)
    sale = {"dialogue": "ab" * 16, "role": "seller", "service": "charge", "state": "delivering"}
    take(model, news(9, "mill", "session", hold=IDS[hold].hex(), **sale))
    app = DashboardApp(StillViewer(model), start=start)
    async with app.run_test(size=(80, 24)) as pilot:
        await pilot.pause()
        assert app.pane.subject == sale["dialogue"]
        await pilot.press("T")
        assert app.pane.subject == IDS[3].hex()


@pytest.mark.heavy
async def test_key_t_says_that_there_is_no_transaction():
    app = DashboardApp(StillViewer(model_of(began())), start="log")
    async with app.run_test(size=(80, 24), notifications=True) as pilot:
        await pilot.press("T")
        assert "no transaction to copy" in await settled_picture(pilot)
