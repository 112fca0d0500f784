"""Shows a gantry's staff the crossings that are not paid."""

from datetime import UTC, datetime
from pathlib import Path

from ledger_core import InputError
from ledger_core.units import US_PER_S
from parking_agent import TollSettings
from parking_agent.gantries.unpaid_crossings import UnpaidCrossings
from tangleway.basics.terminal_lines import say, say_json
from tangleway.basics.text_table import table_lines
from tangleway.basics.workbooks import SalesTable
from tangleway.cli.terminal.site_zone import adopt_time_zone
from tangleway.cli.terminal.table_output import PRINTED, TableFormat, write_table
from tangleway.operations.folders.own_sales import sales_files
from tangleway.runtime import SystemClock
from tangleway.settings import load, read_table

HEAD = ("time", "plate")


def show_unpaid(config: Path, *, output: Path, form: TableFormat | None, json: bool) -> None:
    """Print a gantry's unpaid crossings, or write them to a file."""
    config = config / "toll.toml" if config.is_dir() else config
    crossings = _list_of(config).all(now_us=SystemClock().now_us())
    adopt_time_zone(config)
    rows = [
        (datetime.fromtimestamp(at_us // US_PER_S, UTC).astimezone(), plate)
        for at_us, plate in crossings
    ]

    if output != PRINTED or (form is not None and not json):
        write_table(SalesTable("unpaid", HEAD, rows), output, form)
    if json:
        listed = [{"time": time.isoformat(), "plate": plate} for time, plate in rows]
        say_json({"schema": "tangleway.gate.unpaid/1", "passages": listed})
    elif output != PRINTED:
        say(f"unpaid crossings in {output}: {len(rows)}")
    elif form is None:
        texts = [(f"{time:%Y-%m-%d %H:%M:%S}", plate) for time, plate in rows]
        say(
            *(
                table_lines([HEAD, *texts], numbers=())
                if rows
                else ["there are no unpaid crossings"]
            )
        )


def _list_of(config: Path) -> UnpaidCrossings:
    if not read_table(config).get("gantry"):
        raise InputError(f"{config} is not a gantry: name the settings file of one")
    settings = load(config, TollSettings)
    unpaid = UnpaidCrossings.beside(sales_files(config)[0].journal, gantry=settings.name)
    if not unpaid.file.exists():
        raise InputError(
            f"{settings.name} has never run with a camera: add [gate.camera], and start it again"
        )
    return unpaid
