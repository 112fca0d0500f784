"""The policy that lies beside a data directory."""

from pathlib import Path

import pytest

from ledger_core import Policy, log_key
from tangleway.node.cosigning.known_policies import known_policy
from tangleway.node.cosigning.policies import write_policy
from tangleway.node.settings import FollowedNode, NodeSettings, ValidatorSettings
from tangleway.settings import dump, write_key
from tests.support.node.stored_town import POLICY
from tests.support.node.street import BEN, NODE_PAIR

pytestmark = pytest.mark.heavy

LOG_ALONE = Policy(log_key("street", NODE_PAIR.public_key))


@pytest.fixture
def data(tmp_path: Path) -> Path:
    """Give a data directory, three folders deep."""
    path = tmp_path / "runs" / "ledger" / "data"
    path.mkdir(parents=True)
    return path


@pytest.mark.parametrize("up", [0, 1, 2])
def test_policy_file_is_found_up_to_two_folders_above_the_data(data: Path, up: int) -> None:
    folder = (data, *data.parents)[up]
    write_policy(folder / "policy.toml", POLICY)
    assert known_policy(data) == (POLICY, folder / "policy.toml")


def test_policy_that_is_too_far_up_or_unreadable_is_ignored(data: Path) -> None:
    write_policy(data.parents[2] / "policy.toml", POLICY)
    (data / "policy.toml").write_text("hello")
    (data.parent / "other.toml").write_text('title = "something else"')
    assert known_policy(data) is None


def node(folder: Path, policy_file: str | None = None) -> None:
    """Write a node's settings and key."""
    write_key(folder / "node.key", NODE_PAIR)
    settings = NodeSettings(
        network="street",
        key_file="node.key",
        genesis_file="genesis",
        data="data",
        policy_file=policy_file,
    )
    (folder / "node.toml").write_text(dump(settings))


def test_without_a_policy_file_the_log_key_comes_from_the_nodes_settings(data: Path) -> None:
    node(data.parent)
    assert known_policy(data) == (LOG_ALONE, data.parent / "node.toml")


def test_policy_file_named_in_the_nodes_settings_is_used_if_it_exists(data: Path) -> None:
    node(data.parent, policy_file="whom.toml")
    assert known_policy(data) is None
    write_policy(data.parent / "whom.toml", POLICY)
    assert known_policy(data) == (POLICY, data.parent / "node.toml")


def test_log_key_is_taken_from_a_validators_settings(data: Path) -> None:
    settings = ValidatorSettings(
        name="city",
        network="street",
        key_file="city.key",
        genesis_file="genesis",
        data="data",
        node=FollowedNode(endpoint="tcp://127.0.0.1:1", node_key=NODE_PAIR.public_key.hex()),
    )
    (data.parent / "city.toml").write_text(dump(settings))
    assert known_policy(data) == (LOG_ALONE, data.parent / "city.toml")


def test_settings_for_another_data_folder_are_ignored(data: Path) -> None:
    node(data.parent)
    other = data.parent / "elsewhere"
    other.mkdir()
    assert known_policy(other) is None
    assert BEN.public_key != NODE_PAIR.public_key
