"""`site run` at a new site, whose connection is as large as one outlet's rating."""

import time

from tests.integration.support.whole_site import owner_in


def test_car_charges_within_20_s_beside_two_purchases_without_a_cable(tmp_path):
    with owner_in(tmp_path) as owner:
        owner.create()
        assert 'site_power_w = "22 kW"' in (owner.folder / "site.toml").read_text()
        owner.start()
        cards = [owner.ask("kiosk card 500")["code"] for _ in range(3)]
        for outlet in (1, 2):
            owner.pay(f"mill/{outlet}", cards.pop())
            owner.until_outlet(outlet, "waiting")

        owner.pay("mill/3", cards.pop())
        owner.until_outlet(3, "waiting")
        owner.do("site plug 3")
        plugged_at_s = time.monotonic()
        owner.until_outlet(3, "charging")
        assert time.monotonic() - plugged_at_s < 20
        owner.until_outlet(3, r"charging +(11|22)\.\d")
        assert "keeps its share" not in owner.do("site show")
