"""What a validator is asked to sign."""

from pathlib import Path

import pytest

from ledger_core import (
    KeyPair,
    Note,
    Policy,
    PolicyChange,
    log_key,
    record_ids,
    sign_policy_change,
    validator_key,
)
from tangleway.cli.command import run_command
from tangleway.cli.ledger.change import _update_node_settings
from tangleway.node import FollowedNode, read_genesis, read_policy
from tangleway.settings import read_table


def test_validator_refuses_to_sign_a_change_from_a_policy_it_never_had(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """An attacker's change names the validator in an invented policy, to install a new node."""
    monkeypatch.chdir(tmp_path)
    assert run_command(["ledger", "new", "street", "--validator", "city", "--port", "5600"]) == 0
    policy, pair = read_policy(Path("street/policy.toml")), KeyPair.generate()
    stranger = validator_key("mallory", pair.public_key)
    change = PolicyChange(
        1,
        record_ids(read_genesis(Path("street/genesis"))).tobytes(),
        Policy(policy.log, (*policy.validators, stranger), 1),
        Policy(log_key("street", KeyPair.generate().public_key), (stranger,), 1),
    )
    signed = Note(change.text()).signed_by(sign_policy_change(pair, "mallory", change))
    Path("policy-1.change").write_bytes(signed.encode())
    before = {path: path.read_bytes() for path in tmp_path.rglob("*") if path.is_file()}
    sign = ["ledger", "sign", "policy-1.change", "--config", "street/city/validator.toml", "--yes"]
    assert run_command(sign) == 2
    assert "city never had the policy that this change replaces" in capsys.readouterr().err
    assert {path: path.read_bytes() for path in tmp_path.rglob("*") if path.is_file()} == before


@pytest.mark.parametrize(("host", "bind"), [("127.0.0.1", "127.0.0.1"), ("node.example", "*")])
def test_node_binds_all_interfaces_only_if_its_host_is_not_loopback(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, host: str, bind: str
) -> None:
    monkeypatch.chdir(tmp_path)
    file = Path("street/node/node.toml")
    assert run_command(["ledger", "new", "street", "--port", "5600"]) == 0

    node = FollowedNode(endpoint=f"tcp://{host}:5600", node_key="0" * 64)
    _update_node_settings(file, node, is_moved=True)

    assert read_table(file)["bind"] == f"tcp://{bind}:5600"
