"""A kiosk with many bank payments reads only those that it needs."""

from msgspec.structs import replace

from tangleway.kiosk.bank.records import ARCHIVE_NOTE, PAYMENT_NOTE
from tangleway.runtime.journal.note_kinds import NoteKind

CLOSED = 500


async def test_only_the_first_start_after_an_upgrade_reads_the_closed_payments(street, monkeypatch):
    visitor = await street.visitor()
    await visitor.choose_bank()
    await visitor.pay()
    await visitor.until("Plug in now")
    running = await street.payments.records.get((await street.sale()).number)
    await street.kill()

    journal, notes = street.town.journals["kiosk"], {}
    for n in range(CLOSED):
        own = {"number": f"n{n}", "payment_id": f"pi_n{n}", "dialogues": (f"d{n}",), "page": None}
        payment = replace(running, closed_us=1, taken=1, **own)
        notes |= (ARCHIVE_NOTE if n % 2 else PAYMENT_NOTE).change(payment.number, payment)
    drop = "DROP TABLE bank_search; DROP TABLE bank_key"
    await journal.write_tables(lambda file: file.executescript(drop), notes)
    await street.start()
    await street.kill()

    read, steps, unpack = set(), [], NoteKind.unpack
    monkeypatch.setattr(NoteKind, "unpack", lambda *it: read.add(it[1]) or unpack(*it))
    journal.read_tables(lambda file: file.set_progress_handler(lambda: steps.append(1), 10))
    await street.start()
    records = street.payments.records
    assert [each.number for each in await records.of_dialogues({"d1"})] == ["n1"]
    assert records.sale_with("pi_n2") == "n2"
    assert not records.payer_with("unknown")
    assert records.first_opened_us(with_tests=True) == running.opened_us
    assert {each for each in read if "/n" in each} == {ARCHIVE_NOTE + "n1"}
    assert len(steps) < CLOSED / 2

    await visitor.until("Plug in now")
    await visitor.tap("Stop")
    await visitor.until("Nothing was paid")
