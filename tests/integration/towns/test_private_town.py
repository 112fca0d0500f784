"""A town with default settings: what a member reads of others, and what each role still sees."""

import re
import tomllib
from pathlib import Path

import paho.mqtt.client as mqtt
import pytest

from tangleway.runtime import BrokerSettings
from tests.integration.support.town_owners import owners_in
from tests.integration.support.whole_site import owner_in, wait_for
from tests.support.processes.running_command import run_here


@pytest.fixture
def town(tmp_path, monkeypatch):
    with owners_in(tmp_path, monkeypatch) as owners:
        yield owners


@pytest.fixture
def mill(town, tmp_path):
    with owner_in(tmp_path) as owner:
        owner.create()
        yield owner


@pytest.fixture
def listen():
    """Return a function that subscribes to all of a broker, and returns what arrives."""
    clients = []

    def subscribe(url):
        broker, heard = BrokerSettings(url=url), []
        client = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2)
        client.username_pw_set(broker.user, broker.password)

        def on_connect(_client, _data, _flags, reason, _properties):
            heard.append("refused" if reason.is_failure else "admitted")
            client.subscribe("#")

        client.on_connect = on_connect
        client.on_message = lambda *got: heard.append(got[2].payload.decode(errors="replace"))
        client.connect(broker.host, broker.port)
        client.loop_start()
        clients.append(client)
        wait_for(lambda: heard, "the broker's answer")
        return heard

    yield subscribe
    for client in clients:
        client.disconnect()
        client.loop_stop()


def table(file):
    return tomllib.loads(Path(file).read_text())


def test_a_card_shows_nothing_of_other_drivers_and_each_role_keeps_its_view(town, mill, listen):
    town.found("city")
    for name, amount in (("ben", 20), ("eve", 1)):
        town.type(f"ledger card street {amount} -o {name}.toml")
    town.type("toll --name bridge --price 0.25 --join street/invitation.toml &")
    town.type("site join mill street/invitation.toml")
    with Path("mill/members.csv").open("a") as members:
        members.write("Emil Poor,04E1E2E3E4E5E6,nogroup,\n")
    eve, ben = table("eve.toml"), town.facts("wallet show --card ben.toml")
    heard = listen(eve["broker"])
    node = f"--network street --ledger {eve['node']} --node-key {eve['node_key']}"
    town.type(f"watch --jsonl {node} &")
    mill.start()

    wait_for(lambda: "mill" in run_here("buy", "--card", "ben.toml").stdout, "the mill's advert")
    town.type("buy bridge --yes --card ben.toml")
    mill.until_outlet("1", "free")
    mill.do("site plug 1")
    town.type("buy mill --outlet 1 --energy 20Wh --yes --card ben.toml")
    mill.do("site close 2 --reason Claras-car-leaks-oil")
    for words in ("members' file", "closed by staff"):
        wait_for(lambda: words in "".join(heard), f"the alert: {words}")  # noqa: B023

    account = ben["public_key"][:8]
    for seen in ("".join(heard), Path("watch.log").read_text(), Path("street.log").read_text()):
        assert not re.search(f"Emil|Claras|{account}|charge_percent", seen)
    assert '"ledger.metrics"' in Path("watch.log").read_text()
    assert "Emil Poor" in run_here("status", "--config", "mill").stdout

    founder, member = (town.facts(f"status {each}") for each in ("street", "bridge"))
    assert founder["earnings"]["sellers"] == ["bridge", "mill"]
    assert founder["earnings"]["sold_today"] > member["earnings"]["sold_today"] == 250_000
    assert [each["state"] for each in member["sources"]] == ["LIVE", "LIVE"]
    assert (member["alerts"], member["ledger"]["size"]) == ([], founder["ledger"]["size"])
    assert len(list(Path("state").rglob("receipts/*.json"))) == 2
    assert "Emil" not in str(founder)
    town.type("ledger statement street")
    Path("member").mkdir()
    Path("member/invitation.toml").write_bytes(Path("street/invitation.toml").read_bytes())
    for verb in ("statement", "supply"):
        refused = run_here("ledger", verb, "member")
        assert (refused.returncode, "is private" in refused.stderr) == (4, True)


def test_a_sites_own_broker_gets_a_password_unless_a_client_would_be_locked_out(mill, listen):
    file = Path("mill/data/broker.toml")

    def admits_strangers_after_a_start(url):
        file.write_text(f'[broker]\nurl = "{url}"\n')
        mill.start()
        is_admitted = listen(url)[0] == "admitted"
        assert listen(table(file)["broker"]["url"])[0] == "admitted"
        return is_admitted

    mill.start()
    url = f"mqtt://127.0.0.1:{BrokerSettings(url=table(file)['broker']['url']).port}"
    assert listen(url)[0] == "refused"
    mill.stop()
    assert not admits_strangers_after_a_start(url)
    mill.charge()
    mill.stop()

    settings = Path("mill/site.toml").read_text()
    Path("mill/site.toml").write_text("home_assistant = true\n" + settings)
    assert admits_strangers_after_a_start(url)
    mill.do("ledger card data 5 -o ../anna.toml")
    mill.stop()
    Path("mill/site.toml").write_text(settings)
    assert admits_strangers_after_a_start(url)
