"""A charge that costs nothing counts in the sales, with its energy and its hours."""

import csv
from pathlib import Path

from tests.support.processes.owners_business import START_SITE, new_shop


def test_a_free_charge_is_exported_and_counted_after_a_restart(tmp_path: Path) -> None:
    with new_shop(tmp_path / "mill") as shop:
        site, free = (
            shop.folder / "site.toml",
            'groups = [{ name = "staff", discount_percent = 100 }]',
        )
        site.write_text(site.read_text().replace("published = true", f"published = true, {free}"))
        shop.start(START_SITE)
        shop.do("tangleway ledger card data 5 -o anna.toml --group staff")
        seller = f"mill@{shop.key('data/charger.key').hex()[:12]}"
        shop.do(f"tangleway buy {seller} --yes --card anna.toml --energy '12 Wh' --at-most 1")
        shop.stop()
        shop.start(START_SITE)

        table = shop.do("tangleway sessions export --data site.toml --by month")
        (month,) = csv.DictReader(table.splitlines())
        assert (month["sales"], month["kWh"], month["tokens"]) == ("1", "0.012", "0")
        assert float(month["hours"]) > 0
        assert shop.ask("tangleway status --config site.toml")["earnings"]["sales_today"] == 1
