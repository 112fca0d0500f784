"""Which changes of policy a device follows, and what it remembers."""

import asyncio
import random
from contextlib import ExitStack
from dataclasses import replace

import pytest

from ledger_core import (
    KeyPair,
    Note,
    Policy,
    PolicyChange,
    log_key,
    sign_policy_change,
    validator_key,
)
from tangleway.node import Watcher, write_policy
from tangleway.node.cosigning import (
    PACKED_SIZE_MAX,
    follow_changes,
    pack_changes,
    read_changes,
    save_change,
    unpack_changes,
)
from tangleway.node.operators import ChangeService, NetworkFollower, SavedNetwork, with_login
from tangleway.node.operators.following import fetch_changes
from tangleway.node.protocol import OperatorAddress
from tests.support.node.street import NODE_PAIR
from tests.support.node.street_server import serving
from tests.support.patience import until
from tests.support.processes.servers import free_port

pytestmark = pytest.mark.heavy

PAIRS = {name: KeyPair.from_seed(name.encode().ljust(32)) for name in ("a", "b", "c", "old")}
VALIDATORS = tuple(validator_key(name, PAIRS[name].public_key) for name in "abc")
OLD = Policy(log_key("street", PAIRS["old"].public_key), VALIDATORS, 2)
NEW = replace(OLD, log=log_key("street", NODE_PAIR.public_key))


def signed(signers, old=OLD, new=NEW, size=5):
    change = PolicyChange(size, bytes(32), old, new)
    return Note(change.text(), tuple(sign_policy_change(PAIRS[n], n, change) for n in signers))


def test_only_a_quorum_changes_the_policy():
    assert follow_changes(OLD, [signed("a"), signed(["a", "old"])]) == (OLD, [])
    assert follow_changes(OLD, unpack_changes(pack_changes([signed("a"), signed("c")])))[0] == NEW


def test_a_replayed_change_changes_nothing():
    there, back = signed("ab"), signed("ab", NEW, OLD, size=9)
    assert follow_changes(NEW, [there]) == (NEW, [])
    assert follow_changes(OLD, [back, there]) == (OLD, [there, back])
    assert follow_changes(OLD, [signed("bc")], followed=[back])[0] == OLD


def test_different_policy_changes_at_the_same_log_size_are_both_stored(tmp_path):
    for note in (signed("a"), signed("a", NEW, OLD), signed("b")):
        save_change(tmp_path, note)
    assert set(read_changes(tmp_path)) == {signed("ab"), signed("a", NEW, OLD)}


def test_corrupted_change_message_never_yields_an_unsigned_policy():
    chance, message = random.Random(1), pack_changes([signed("ab")])
    for _ in range(200):
        at = chance.randrange(len(message))
        damaged = message[:at] + chance.randbytes(chance.randrange(3)) + message[at + 1 :]
        assert follow_changes(OLD, unpack_changes(damaged))[0] in (OLD, NEW)


async def test_an_oversized_reply_is_ignored():
    message = pack_changes(signed("ab", size=size) for size in range(1, 400))
    assert len(message) > PACKED_SIZE_MAX

    def answer(_, writer):
        writer.write(message)
        writer.close()

    async with await asyncio.start_server(answer, "127.0.0.1", port := free_port()) as _:
        assert await fetch_changes(f"tcp://127.0.0.1:{port}") == []


@pytest.mark.parametrize("url", ["mqtt://u:p%40@x:1", "mqtt://u@x:1?password_file=/a@b"])
def test_broker_credentials_can_be_stripped_from_an_address_and_restored(url):
    operator = OperatorAddress(name="a", node="tcp://x:2", broker=url)
    assert with_login(operator, of="").broker == "mqtt://x:1"
    assert with_login(with_login(operator, of=""), of=url) == operator


async def test_device_follows_a_takeover_to_the_new_node_and_remembers_it_on_restart(tmp_path):
    write_policy(policy := tmp_path / "policy.toml", OLD)
    lost, changes = (f"tcp://127.0.0.1:{free_port()}" for _ in range(2))
    async with serving(tmp_path / "node") as served:
        city = OperatorAddress(name="a", node=served.endpoint, broker="mqtt://a:2", changes=changes)
        founder = OperatorAddress(name="founder", node=lost, broker="mqtt://old:1")
        SavedNetwork(operators=(founder, city)).save(tmp_path)
        save_change(tmp_path / "node", signed("ab"))
        service, follower = ChangeService(tmp_path / "node"), NetworkFollower(policy)
        served.node.answers.operators, served.node.answers.changes = (city,), service.packed
        with ExitStack() as stack:
            await service.listen(changes, stack)
            async with follower.asking(lost):
                await until(lambda: follower.policy == NEW)

        restarted = NetworkFollower(policy)
        async with Watcher(lost, node_key=OLD.log.public_key) as client, restarted.leading(client):
            assert (await client.info()).network == "street"
    assert restarted.broker("mqtt://u:p@old:1") == "mqtt://u:p@a:2"
    assert restarted.broker("mqtt://u:p@private:1") == "mqtt://u:p@private:1"
