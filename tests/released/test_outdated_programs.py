"""A private ledger refuses the programs of 0.12.0 in plain words, and tells its founder."""

import os
from pathlib import Path

import pytest

from tests.integration.support.town_owners import owners_in
from tests.integration.support.whole_site import released_sources, wait_for


@pytest.mark.alerts("program-outdated", in_process=False)
@pytest.mark.cures("program-outdated")
def test_old_buyer_is_refused_until_the_founder_makes_the_ledger_public(tmp_path, monkeypatch):
    sources = released_sources("ed52550f3", tmp_path / "sources")
    old = os.environ | {"PYTHONPATH": str(sources), "PYTHONUNBUFFERED": "1"}
    with owners_in(tmp_path, monkeypatch) as town:

        def old_buyer(words):
            town.released = old
            done = town.attempt(*words.split(), "--card", "anna.toml")
            town.released = None
            return done

        def alerts():
            return [each["kind"] for each in town.facts("status street")["alerts"]]

        town.found()
        town.type("ledger card street 500 -o anna.toml")

        refused = old_buyer("buy mill-parking --time 1h --yes")
        assert refused.returncode == 4
        assert "upgrade Tangleway on this machine" in refused.stdout + refused.stderr
        words = "alert: ledger: the node refuses the programs of 1 "
        wait_for(lambda: words in Path("street.log").read_text(), "the founder's alert")
        assert "program-outdated" in alerts()

        settings = Path("street/node/node.toml")
        settings.write_text(settings.read_text().replace("public = false", "public = true"))
        town.stop("street")
        town.type("ledger run street &")
        assert old_buyer("wallet show").returncode == 0
        assert "program-outdated" not in alerts()
