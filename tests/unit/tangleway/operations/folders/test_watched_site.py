"""A site is watched by its settings file alone."""

from pathlib import Path

import pytest

from ledger_core import InputError, KeyPair, Policy, log_key
from tangleway.cli.watching.watch_targets import SourceOptions
from tangleway.node import FollowedNode, write_policy
from tangleway.operations.folders.network_folder import POLICY, write_agents, write_broker
from tangleway.operations.folders.site_folder import GENESIS, SiteStart, save_start
from tangleway.operations.folders.watched_site import journal_or_folder
from tangleway.runtime import BrokerSettings
from tangleway.settings import SettingsError

FILE = """
name = "mill"
network = "street"
key_file = "site.key"
position_m = [0, 0]

[ledger]
endpoint = "tcp://127.0.0.1:5600"
node_key = "{key}"

[broker]
url = "mqtt://127.0.0.1:1884"
"""


def where(**named: object) -> SourceOptions:
    """Return what a command line names."""
    nothing = dict.fromkeys(("run", "ledger", "node_key", "mqtt", "network", "policy"))
    return SourceOptions(**(nothing | named)).resolved  # type: ignore[arg-type]


def own_ledger(folder: Path) -> bytes:
    """Write what a site with a ledger of its own leaves in its folder; return the node's key."""
    folder.mkdir(parents=True)
    (folder / GENESIS).touch()
    key = KeyPair.generate().public_key
    write_policy(folder / POLICY, Policy(log=log_key("street", key)))
    write_agents(folder, FollowedNode(endpoint="tcp://127.0.0.1:5600", node_key=key.hex()))
    write_broker(folder, BrokerSettings(url="mqtt://127.0.0.1:1884"))
    return key


def test_settings_file_alone_locates_ledger_broker_and_journal(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Keys that only the site understands are ignored."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    file, key = tmp_path / "site.toml", "ab" * 32
    file.write_text(FILE.format(key=key), "utf-8")
    found = where(config=[file])
    assert (found.ledger, found.node_key) == ("tcp://127.0.0.1:5600", key)
    assert (found.mqtt, found.network) == ("mqtt://127.0.0.1:1884", "street")
    own = own_ledger(tmp_path / "tangleway" / "chargers" / "mill").hex()
    assert where(config=[file]).node_key == own, "the site was started with a ledger of its own"
    assert journal_or_folder(file) == tmp_path / "tangleway" / "chargers" / "mill"
    (tmp_path / "journal.db").touch()
    (tmp_path / "site.key").touch()
    assert where(config=[file]).node_key == key, "that was an earlier trial"
    assert journal_or_folder(file) == tmp_path / "journal.db"


def test_settings_without_node_key_take_it_from_the_ledger_that_the_site_last_started(
    tmp_path: Path,
) -> None:
    """This applies once the site has started with a ledger of its own."""
    file, folder = tmp_path / "site.toml", tmp_path / "some" / "where"
    file.write_text(FILE.replace('node_key = "{key}"', ""), "utf-8")
    with pytest.raises(SettingsError, match=r"node_key is missing.*--with-ledger"):
        where(config=[file])

    key = own_ledger(folder)
    save_start(folder, SiteStart(verb="charger", settings_file=str(file)))

    assert where(config=[file]).node_key == key.hex()
    assert journal_or_folder(file) == folder


def test_config_option_accepts_the_data_folder_of_a_site(tmp_path: Path) -> None:
    """Any other folder is refused with an error."""
    key = own_ledger(tmp_path / "data")
    assert where(config=[tmp_path / "data"]).node_key == key.hex()
    with pytest.raises(InputError, match=r"has no agents.toml"):
        where(config=[tmp_path])
    with pytest.raises(InputError, match="leave out --ledger and --mqtt"):
        where(config=[tmp_path / "data"], network="street")


def test_several_config_files_list_all_sellers_and_must_share_a_network(tmp_path: Path) -> None:
    def settings(name: str, network: str = "street") -> Path:
        ledger = f'{{ endpoint = "tcp://127.0.0.1:5600", node_key = "{"ab" * 32}" }}'
        file = tmp_path / f"{name}.toml"
        file.write_text(f'name = "{name}"\nnetwork = "{network}"\nledger = {ledger}')
        return file

    owner = where(config=[settings("mill"), settings("square")]).owner
    assert [each.name for each in owner.sellers] == ["mill", "square"]
    with pytest.raises(InputError, match="different networks"):
        where(config=[settings("mill"), settings("far", "town")])
