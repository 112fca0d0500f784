"""`site run` at a new site, whose connection is as large as one outlet's rating."""

import time

from tests.integration.support.whole_site import owner_in, wait_for


def test_car_charges_within_20_s_beside_two_purchases_without_a_cable(tmp_path):
    with owner_in(tmp_path) as owner:
        owner.create()
        assert 'site_power_w = "22 kW"' in (owner.folder / "site.toml").read_text()
        owner.edit(r'^(.*name = )"2"(.*connector = )2(.*)$', r'\g<0>\n\1"3"\g<2>3\3')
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
        wait_for(lambda: owner.ask("site show 3")["outlets"][0]["power_w"] > 10_000, "full power")
        assert "keeps its share" not in owner.do("site show")
