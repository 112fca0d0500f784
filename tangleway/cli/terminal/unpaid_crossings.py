"""Shows a gantry's staff the crossings that are not paid."""

from datetime import UTC, datetime
from pathlib import Path

import msgspec

from ledger_core import InputError, format_money
from ledger_core.units import US_PER_S
from parking_agent import TollSettings
from parking_agent.gantries.unpaid_crossings import UnpaidCrossings
from parking_agent.gate_view import UnmatchedPayment
from tangleway.basics.terminal_lines import say, say_json
from tangleway.basics.text_table import table_lines
from tangleway.basics.workbooks import SalesTable
from tangleway.cli.terminal.site_zone import adopt_time_zone
from tangleway.cli.terminal.table_output import PRINTED, TableFormat, write_table
from tangleway.operations.folders.network_currency import adopt_currency, settings_currency
from tangleway.operations.sites.gates import FoundGate, gates_at

HEAD = ("time", "plate")

TIME = "%Y-%m-%d %H:%M:%S"


def show_unpaid(config: Path, *, output: Path, form: TableFormat | None, json: bool) -> None:
    """Print a gantry's unpaid crossings, or write them to a file."""
    gantry = _gantry_at(config)
    file = _list_of(gantry)
    adopt_time_zone(gantry.settings_file)
    rows = [(_local(at_us), plate) for at_us, plate in file.all()]
    unmatched = file.unmatched()

    if output != PRINTED or (form is not None and not json):
        write_table(SalesTable("unpaid", HEAD, rows), output, form)
    if json:
        listed = [{"time": time.isoformat(), "plate": plate} for time, plate in rows]
        facts = {"unmatched": msgspec.to_builtins(unmatched)} if unmatched else {}
        say_json({"schema": "tangleway.gate.unpaid/1", "passages": listed} | facts)
    elif output != PRINTED:
        say(f"unpaid crossings in {output}: {len(rows)}")
    elif form is None:
        texts = [(f"{time:{TIME}}", plate) for time, plate in rows]
        say(
            *(
                table_lines([HEAD, *texts], numbers=())
                if rows
                else ["there are no unpaid crossings"]
            )
        )
        if unmatched:
            adopt_currency(settings_currency(gantry.settings_file))
            say("", *_unmatched_lines(unmatched))


def _unmatched_lines(payments: list[UnmatchedPayment]) -> list[str]:
    rows = [
        (f"{_local(it.at_us):{TIME}}", it.session[:8], it.vehicle_class, format_money(it.amount))
        for it in payments
    ]
    return [
        "These payments by phone settle no crossing: use gate refund ID.",
        "If one was meant for a crossing above: gate settle PLATE, then gate dismiss ID.",
        *table_lines([("time", "id", "class", "paid"), *rows], numbers=("paid",)),
    ]


def find_crossing(config: Path, plate: str, *, at: str) -> tuple[FoundGate, str]:
    """Return a gantry, and the id of a plate's oldest unpaid crossing at a typed time, if any.

    Raises:
        InputError: There is no such crossing.
    """
    gantry = _gantry_at(config)
    crossings = _list_of(gantry).of_plate(plate)
    adopt_time_zone(gantry.settings_file)
    for name, at_us in crossings.items():
        day, time = f"{_local(at_us):{TIME}}".split()
        if f"{day} {time}".startswith(at.strip()) or time.startswith(at.strip()):
            return gantry, name
    when = " at that time" if crossings else ""
    raise InputError(f"this plate has no unpaid crossing{when}: see tangleway gate unpaid")


def _local(at_us: int) -> datetime:
    return datetime.fromtimestamp(at_us // US_PER_S, UTC).astimezone()


def _gantry_at(config: Path) -> FoundGate:
    for gate in gates_at(config):
        if isinstance(gate.settings, TollSettings) and gate.settings.gantry:
            return gate
    raise InputError(f"{config} is not a gantry: name the settings file of one")


def _list_of(gantry: FoundGate) -> UnpaidCrossings:
    unpaid = UnpaidCrossings.beside(gantry.journal, gantry=gantry.name)
    if not unpaid.file.exists():
        table = "gate.camera" if gantry.is_separate else "toll_gate.gate.camera"
        raise InputError(
            f"{gantry.name} has never run with a camera: add [{table}], and start it again"
        )
    return unpaid
