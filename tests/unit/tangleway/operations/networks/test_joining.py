"""Joining a network with its invitation: the files, and the mistakes."""

from dataclasses import replace
from pathlib import Path

import pytest

from ledger_core import InputError
from parking_agent import ParkingSettings, TollSettings
from tangleway.cli.ledger.credit import account_of
from tangleway.node import read_policy, write_policy
from tangleway.node.operators import SavedNetwork
from tangleway.node.store import DataDirectory, open_stores
from tangleway.operations.networks.joining import read_invitation
from tangleway.operations.networks.new import new_network_number
from tangleway.operations.networks.parking_settings import join_as_car_park
from tangleway.operations.networks.toll_settings import TollOptions, join_as_toll_gate
from tangleway.runtime import BrokerSettings
from tangleway.settings import load, read_key, read_table
from tangleway.settings.editing import change_settings
from tests.support.processes.running_command import run_here

pytestmark = pytest.mark.heavy

INVITATION = Path("street/invitation.toml")


@pytest.fixture(autouse=True)
def _street(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert run_here("ledger", "new", "street", "--currency", "EUR").returncode == 0


def test_founding_node_opens_no_extra_port_and_publishes_no_broker_password():
    assert "changes" not in read_table("street/node/node.toml")
    invitation = read_invitation(INVITATION)
    assert invitation.operators[0].broker.startswith("mqtt://street:")
    assert invitation.public_operators[0].broker == "mqtt://127.0.0.1:5602"


def test_an_invitation_survives_a_windows_editor():
    Path("mail.toml").write_text(INVITATION.read_text(), "utf-16", newline="\r\n")
    assert read_invitation(Path("mail.toml")) == read_invitation(INVITATION)


def test_a_gate_that_joins_again_keeps_its_key_and_takes_the_new_price():
    join_as_toll_gate("bridge", INVITATION, TollOptions(price="0.25"))
    key = Path("bridge/toll.key").read_text()
    gate = load(
        join_as_toll_gate("bridge", INVITATION, TollOptions(price="1 €", location="1,2")),
        TollSettings,
    )
    assert (gate.pricing.classes, gate.location) == ({"car": 1_000_000}, (1, 2))
    assert Path("bridge/toll.key").read_text() == key


def test_sellers_that_join_again_take_the_new_broker_password():
    join_as_car_park("square", INVITATION, price="2", bays=40, location="1,2")
    assert run_here("site", "new", "mill", "--emulated", "--join", INVITATION).returncode == 0
    old = read_invitation(INVITATION).operators[0].broker
    assert run_here("ledger", "password", "street").returncode == 0

    file = join_as_car_park("square", INVITATION, price="3", bays=None, location=None)
    assert run_here("site", "join", "mill", INVITATION).returncode == 0
    park, new = load(file, ParkingSettings), read_invitation(INVITATION).operators[0].broker
    assert park.broker.url == read_table("mill/site.toml")["broker"]["url"] == new != old
    assert (park.bays, park.pricing.tariff.elements[0].price) == (40, 3_000_000)


def move_street():
    done = run_here("ledger", "new", "street", "--from", "street", "--folder", "new", "--host", "a")
    assert done.returncode == 0, done.stderr
    return Path("new/invitation.toml")


@pytest.fixture
def _with_ledger():
    with DataDirectory(Path("street/node/data")) as directory:
        open_stores(directory, None).close()


@pytest.mark.usefixtures("_with_ledger")
def test_sellers_that_join_again_take_the_new_node_and_broker_addresses():
    join_as_car_park("square", INVITATION, price="2", bays=40, location="1,2")
    assert run_here("site", "new", "mill", "--emulated", "--join", INVITATION).returncode == 0
    new = move_street()

    join_as_car_park("square", new, price=None, bays=None, location=None)
    assert run_here("site", "join", "mill", new).returncode == 0
    for table in map(read_table, ("square/parking.toml", "mill/site.toml")):
        assert (table["ledger"]["endpoint"], table["listen"]) == ("tcp://a:5600", "tcp://0.0.0.0:*")
        assert table["broker"]["url"].endswith("@a:5602")


@pytest.mark.usefixtures("_with_ledger")
def test_rejoining_after_an_operator_change_updates_only_the_new_operators_node_address():
    config = join_as_toll_gate("bridge", INVITATION, TollOptions(price="1"))
    change_settings(config, {"ledger.node_key": "ab" * 32})
    present = read_invitation(INVITATION)
    key = present.trusted.log.public_key.hex()
    SavedNetwork(node_key=key, ordering=present.public_operators[0]).save(config.parent)

    join_as_toll_gate("bridge", move_street(), TollOptions())
    assert read_table(config)["ledger"]["endpoint"] == "tcp://127.0.0.1:5600"
    assert SavedNetwork.read(config.parent).ordering.node == "tcp://a:5600"


@pytest.mark.usefixtures("_with_ledger")
@pytest.mark.parametrize(
    ("own", "expected"), [("tcp://tunnel:1", "tcp://tunnel:1"), (None, "tcp://a:5600")]
)
def test_rejoining_updates_the_node_address_unless_the_owner_has_overridden_it(own, expected):
    config = join_as_toll_gate("bridge", INVITATION, TollOptions(price="1"))
    SavedNetwork(operators=read_invitation(INVITATION).public_operators).save(config.parent)
    change_settings(config, {"ledger.endpoint": own} if own else {})
    read_invitation(move_street()).save(config.parent)

    join_as_toll_gate("bridge", Path("bridge/invitation.toml"), TollOptions())
    assert read_table(config)["ledger"]["endpoint"] == expected


@pytest.mark.usefixtures("_with_ledger")
def test_new_network_snapshots_every_32768_records_and_a_moved_one_keeps_its_own_interval():
    policy = read_policy("street/node/policy.toml")
    assert policy.snapshot_every == 32_768
    write_policy("street/node/policy.toml", replace(policy, snapshot_every=262_144))
    assert read_invitation(move_street()).trusted.snapshot_every == 262_144


def test_invitation_contains_the_broker_password_instead_of_the_password_file():
    Path("secret").touch(0o600)
    Path("secret").write_text("a/b@c?d\n")
    broker = "mqtt://town@127.0.0.1:9?password_file=secret"
    assert run_here("ledger", "new", "other", "--broker", broker).returncode == 0
    Path("secret").unlink()
    assert "--password-file" in run_here("ledger", "password", "other").stderr
    invited = BrokerSettings(url=read_invitation(Path("other")).operators[0].broker)
    assert (invited.user, invited.password) == ("town", "a/b@c?d")


def test_new_network_never_gets_the_number_reserved_for_single_site_ledgers(monkeypatch):
    monkeypatch.setattr("secrets.choice", min)
    assert (new_network_number(), new_network_number(other_than=2)) == (2, 3)


def test_account_is_found_by_its_holders_name_and_the_forget_option_erases_the_name():
    assert [run_here("key", "new", "street/a.key").returncode for _ in range(2)] == [0, 2]
    address = run_here("wallet", "address", "--key-file", "street/a.key").stdout.strip()
    assert run_here("ledger", "name", "street", address, "Zoë  Berg").returncode == 0

    found = account_of("zoe\u0308 berg ", Path("street"), network="street")
    assert found == read_key("street/a.key").public_key
    with pytest.raises(InputError, match="did you mean 'Zoë Berg'"):
        account_of("Berg", Path("street"), network="street")
    assert run_here("ledger", "name", "street", "Zoë Berg", "--forget").returncode == 0
    assert b"Berg" not in Path("street/names.db").read_bytes()


def test_sites_in_one_folder_get_different_ports():
    for name in ("mill", "harbour"):
        assert run_here("site", "new", name, "--emulated", "--join", INVITATION).returncode == 0
    mill, harbour = (read_table(f"{name}/site.toml") for name in ("mill", "harbour"))
    assert mill["kiosk"]["address"] != harbour["kiosk"]["address"]
    assert mill["drivers"] != harbour["drivers"]


def test_unadmitted_validator_prints_which_key_file_to_send_for_admission():
    done = run_here("validator", "--name", "city", "--join", INVITATION)
    assert (done.returncode, "send city/city.pub" in done.stderr) == (4, True)
    assert run_here("ledger", "change", "street", "--validator", "city/city.pub").returncode == 0
    assert [each.name for each in read_invitation(INVITATION).operators] == ["founder", "city"]


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ("site new x --join street/agents.toml", "is no invitation"),
        ("site new x --join street --currency CHF", "street counts in EUR, not in CHF"),
        ("site new x --join street --location 95,3", "needs latitude and longitude"),
        ("toll --name x --join street", "add --price"),
        ("toll --name x --price 0 --join street", "more than 0"),
        ("toll --name ../x --price 1 --join street", "not a valid name"),
        ("toll --name x --price 1", "--name and --join together"),
        ("ledger key x --host tcp://x", "no address for a node"),
        ("ledger new x --validator street/treasury.key", "neither a name nor a validator's key"),
        ("parking --name x --price 2 --join street", "--bays 40"),
        ("parking --name x --price 2 --bays 99999999 --join street", "bays"),
        ("ledger password x", "x has no node"),
        ("ledger credit street Nobody 5", "knows no account with the name"),
        ("ledger card street 5 -o x --name street1abc", "looks like an address"),
        ("ledger statement street --month 2026-13", "is no month"),
        ("ledger statement street --time-zone Mars", "--time-zone"),
        ("ledger cash-out street", "not the folder of one seller"),
        ("ledger run x", "x has no node"),
    ],
)
def test_invalid_command_exits_with_the_reason_and_creates_no_files(line, reason):
    done = run_here(*line.split())
    assert (done.returncode, reason in done.stderr) == (2, True), done.stderr
    assert list(Path().iterdir()) == [Path("street")]
