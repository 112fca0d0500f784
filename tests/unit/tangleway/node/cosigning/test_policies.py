"""Policy files: written, read, and refused when nobody could follow them."""

from pathlib import Path

import pytest

from ledger_core import Policy, log_key, validator_key
from tangleway.node.cosigning.policies import read_policy, write_policy
from tangleway.node.errors import PolicyFileError
from tangleway.settings import SettingsError
from tests.support.node.street import ANN, BEN, NODE_PAIR

LOG = log_key("street", NODE_PAIR.public_key)
CITY, AUDITOR = validator_key("city", ANN.public_key), validator_key("auditor", BEN.public_key)


@pytest.mark.parametrize("policy", [Policy(LOG), Policy(LOG, (CITY, AUDITOR), 2)])
def test_policy_survives_writing_and_reading(tmp_path: Path, policy: Policy) -> None:
    write_policy(tmp_path / "policy.toml", policy)
    assert read_policy(tmp_path / "policy.toml") == policy


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ('log = "street"', "is not a verifier key"),
        (f'log = "{CITY.encode()}"', "cosignatures"),
        (f'log = "{LOG.encode()}"\nvalidators = ["{CITY.encode()}"]', "quorum"),
        (
            f'log = "{LOG.encode()}"\nvalidators = {[CITY.encode()] * 2}\nquorum = 1',
            "twice",
        ),
    ],
)
def test_invalid_policy_is_refused_with_the_file_name_and_reason(
    tmp_path: Path, text: str, reason: str
) -> None:
    path = tmp_path / "policy.toml"
    path.write_text(text)
    with pytest.raises(PolicyFileError, match=reason) as caught:
        read_policy(path)
    assert str(path) in str(caught.value)


def test_unknown_setting_in_a_policy_file_is_refused(tmp_path: Path) -> None:
    path = tmp_path / "policy.toml"
    path.write_text(f'log = "{LOG.encode()}"\nquorums = 1')
    with pytest.raises(SettingsError, match="quorums"):
        read_policy(path)
