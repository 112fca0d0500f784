"""`tangleway sessions export` writes what real agents have sold, from their journals."""

import datetime as dt
import json
from pathlib import Path

import jsonschema
import msgspec
import pytest

from tangleway.cli.command import run_command
from tangleway.cli.receipt.commands import _check_signed_values
from tangleway.negotiation import Service, SessionReceipt, SessionReceiptError, SignedValue
from tangleway.runtime import SqlJournal
from tests.integration.support.exported_sales import SETTINGS, entry_of
from tests.released.releases import STORED
from tests.released.stored import put_back
from tests.support.records.shapes import CDR, PARKING_SESSION
from tests.support.records.signed_values import genuine_value
from tests.support.records.sold import CHARGED, PARKED, sold


@pytest.fixture
async def run(tmp_path: Path) -> Path:
    """Return the folder of a run: a charger and a car park with a journal each."""
    for name, session in (
        ("charger", sold(Service.CHARGE, CHARGED)),
        ("park", sold(Service.PARK, PARKED, dialogue=b"p" * 16)),
    ):
        (tmp_path / name).mkdir()
        journal = await SqlJournal.open(tmp_path / name / "journal.db")
        await journal.save(entry_of(session))
        await journal.close()
    (tmp_path / "records.toml").write_text(SETTINGS, encoding="utf-8")
    return tmp_path


def export(run: Path, form: str, *more: str) -> int:
    """Run the verb."""
    return run_command(
        [
            *("sessions", "export", "--data", str(run), "--format", form),
            *("--settings", str(run / "records.toml"), *more),
        ]
    )


def test_ocpi_and_apds_exports_validate_against_their_schemas(
    run: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """Each format has its own kind of session, and the summary gives the count."""
    for form, schema in (("ocpi", CDR), ("apds", PARKING_SESSION)):
        file = run / f"{form}.json"
        assert export(run, form, "-o", str(file), "--json") == 0
        facts = json.loads(capsys.readouterr().out)
        assert (facts["sessions"], facts["records"]) == (1, 1)
        [record] = json.loads(file.read_text("utf-8"))
        jsonschema.validate(record, schema)
        assert export(run, form) == 0
        assert capsys.readouterr().out == file.read_text("utf-8")


def exported(run: Path, capsys: pytest.CaptureFixture[str], *more: str) -> tuple[dict, list]:
    """Return the facts of an export, and its records."""
    file = run / "records.json"
    assert export(run, "ocpi", "-o", str(file), "--json", *more) == 0
    return json.loads(capsys.readouterr().out), json.loads(file.read_text("utf-8"))


async def test_date_range_is_inclusive_and_a_reversed_range_is_refused(
    run: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """A session counts by its end."""
    ended = dt.datetime.fromtimestamp(sold().closed_at_us / 1e6, dt.UTC).date()
    before, day, after = (str(ended + dt.timedelta(days=each)) for each in (-1, 0, 1))
    _, [record] = exported(run, capsys, "--since", day, "--until", day)
    assert record["id"] == sold().dialogue.hex()
    assert exported(run, capsys, "--until", before)[1] == []
    assert exported(run, capsys, "--since", after)[1] == []
    assert export(run, "ocpi", "--since", day, "--until", before) == 2
    assert "--until is before --since" in capsys.readouterr().err


async def test_pruned_session_is_exported_from_its_receipt_or_reported_as_missing(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    for name, text in STORED:
        put_back(text, tmp_path / name)
    settings = SETTINGS.replace("outlets.mill-1", "outlets.left")
    (tmp_path / "records.toml").write_text(settings, encoding="utf-8")
    facts, [whole] = exported(tmp_path, capsys)
    assert (facts["from_receipts"], facts["missing"]) == (0, 0)
    journal = await SqlJournal.open(tmp_path / "mill-charger" / "journal.db")
    [session] = await journal.sessions()
    years_later_us = session.changed_at_us + 3 * 366 * 86_400 * 1_000_000
    later = {"dialogue": "ff" * 16, "service": "toll", "changed_at_us": years_later_us}
    await journal.save(msgspec.structs.replace(session, **later))
    assert await journal.forget_sales(kept_years=2, confirmed_us=2**62) == 1
    await journal.close()
    facts, [reported] = exported(tmp_path, capsys)
    assert (facts["from_receipts"], facts["missing"]) == (1, 0)
    assert reported == {name: value for name, value in whole.items() if name != "remark"}
    (tmp_path / "mill-charger" / "receipts" / f"{session.dialogue}.json").unlink()
    facts, records = exported(tmp_path, capsys)
    assert (facts["from_receipts"], facts["missing"], records) == (0, 1, [])
    assert export(tmp_path, "ocpi") == 0
    said = capsys.readouterr()
    assert said.out == "[]\n"
    assert "missing       1: deleted after sales_kept_years" in said.err


def with_signed(value: SignedValue) -> bytes:
    """Return a receipt that carries what a meter has signed; nothing else in it is read here."""
    receipt = SessionReceipt(ledger="", propose=b"", accept=b"", signed_meter=(value,))
    return receipt.encode()


def test_signed_meter_values_are_exported_from_receipts_and_forgeries_are_rejected(
    run: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    genuine = genuine_value()
    folder = run / "charger" / "receipts"
    folder.mkdir()
    receipt = folder / f"{sold().dialogue.hex()}.json"
    receipt.write_bytes(with_signed(genuine))
    file = run / "ocpi.json"
    assert export(run, "ocpi", "-o", str(file), "--json") == 0
    assert json.loads(capsys.readouterr().out)["signed_genuine"] == 1
    [record] = json.loads(file.read_text("utf-8"))
    jsonschema.validate(record, CDR)
    assert record["signed_data"]["encoding_method"] == "OCMF"
    assert _check_signed_values(receipt.read_bytes()) == " (signed meter values: 1 genuine)"
    altered = msgspec.structs.replace(genuine, data=genuine.data.replace('"RV":1.0', '"RV":9.0'))
    assert altered != genuine
    with pytest.raises(SessionReceiptError, match="has not signed the values"):
        _check_signed_values(with_signed(altered))


def test_missing_journal_or_invalid_settings_exit_with_2_and_an_explanation(
    run: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (run / "empty").mkdir()
    settings = ["--settings", str(run / "records.toml")]
    verb = ["sessions", "export", "--format", "ocpi", "--data"]
    assert run_command([*verb, str(run / "empty"), *settings]) == 2
    assert "has no journal: name an agent's or run's folder" in capsys.readouterr().err
    short = SETTINGS.replace("[location.outlets.mill-1]", "[location.outlets.mill-2]")
    (run / "records.toml").write_text(short, encoding="utf-8")
    assert export(run, "ocpi") == 2
    assert "the settings have no outlet 'mill-1'" in capsys.readouterr().err
    (run / "records.toml").write_text(SETTINGS.replace('"0.5"', '"half"'), encoding="utf-8")
    assert export(run, "ocpi") == 2
    assert "token_price" in capsys.readouterr().err
