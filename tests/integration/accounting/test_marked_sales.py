"""`sessions list` and the dashboard show a marked sale's gap, and what has been billed since."""

import json

from ledger_core import TOKENS, using_currency
from tangleway.cli.sessions.dashboard_source import OwnSales
from tangleway.dashboard.app import DashboardApp
from tangleway.dashboard.model import new_model
from tangleway.dashboard.past_sales import JournalSales
from tests.integration.support.dated_sales import at
from tests.integration.support.marked_sale import SETTINGS, store_marked_sale
from tests.support.patience import until
from tests.support.processes.running_command import run_here
from tests.unit.tangleway.dashboard.still import StillViewer, picture


async def test_sale_shows_the_amount_billed_since_an_outage_in_which_the_car_may_have_changed(
    tmp_path,
):
    (data := tmp_path / "seller.toml").write_text(SETTINGS)
    command = "sessions", "list", "--data", data, "--since", "2027-01-05"
    with using_currency(TOKENS):
        await store_marked_sale(tmp_path / "journal.db")
        assert (
            "cable unseen from Mon 22:10 to Tue 00:15, so cars may have changed; billed since:"
            " 12.30 kWh, 4.92 €"
        ) in run_here(*command).stdout
        (row,) = json.loads(run_here(*command, "--json").stdout)["rows"]
        assert row["gap"] == {
            "began": "2027-01-04T22:10:00+01:00",
            "ended": "2027-01-05T00:15:00+01:00",
            "energy_wh": 12_300,
            "amount": 4_920_000,
        }

        viewer = StillViewer(new_model(at("2027-01-05 12:00"), sources={}))
        app = DashboardApp(viewer, start="sessions", past=JournalSales(lambda: OwnSales([data])))
        async with app.run_test(size=(120, 24)) as pilot:
            await until(lambda: "4.92 € since cable unseen" in picture(app), "the list")
            await pilot.press("enter")
            await until(lambda: "from Mon 22:10 to Tue 00:15" in picture(app), "the sale's page")
            assert "12.30 kWh, 4.92 €" in picture(app)
