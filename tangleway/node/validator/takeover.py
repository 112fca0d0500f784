"""How validators change their network's policy, also without the old node.

In a *takeover*, one operator makes a new node from its validator's copy. Each validator signs only
while it is stopped, only if that copy has all its records, and only one successor. Any two quorums
share a validator. So the new node has every final record, and no other node gets a quorum again.
"""

from contextlib import ExitStack, closing, suppress
from dataclasses import replace
from pathlib import Path

import msgspec

from ledger_core import (
    KeyPair,
    Note,
    Policy,
    PolicyChange,
    RefusedError,
    UnavailableError,
    has_signed_change,
    sign_policy_change,
    validator_key,
)
from tangleway.node.audit import find_ledger, open_log, stored_root
from tangleway.node.client import Watcher
from tangleway.node.cosigning import (
    is_same_policy,
    read_changes,
    read_policy,
    save_change,
    unpack_changes,
    write_policy,
)
from tangleway.node.errors import CheckpointMismatchError, DataInUseError
from tangleway.node.exports import back_up
from tangleway.node.operators import Invitation, SavedNetwork, joined_operators
from tangleway.node.protocol import OperatorAddress, endpoints_of
from tangleway.node.settings import FollowedNode, ValidatorSettings
from tangleway.node.store import DataDirectory, has_ledger
from tangleway.node.validator.process import catch_up
from tangleway.settings import SettingsError, load, read_key
from tangleway.settings.editing import change_settings

FIND_TIMEOUT_S = 3.0
"""How long the node that a change names may take to answer. [s]"""


def known_operators(config: Path) -> tuple[OperatorAddress, ...]:
    """Return the operators that a validator knows from its invitation and node, oldest first."""
    invitation = Invitation.in_folder(config.parent)
    settings = load(config, ValidatorSettings)
    saved = SavedNetwork.read(Path(settings.data))
    return joined_operators(invitation.public_operators if invitation else (), saved.operators)


async def propose_takeover(
    config: Path, data: Path, *, old: Policy, new: Policy, key_pair: KeyPair
) -> Path:
    """Copy a validator's ledger for a new node, and return the change that names this node.

    Args:
        config: The validator's settings.
        data: The node's new data directory. All changes of policy are written beside it.
        key_pair: The node's key.
    """
    settings = load(config, ValidatorSettings)
    source = find_ledger(Path(settings.data))
    size = (await back_up(source, data, progress=lambda *_: None)).size
    root = stored_root(data, size)
    assert root is not None, "the copy has all of its transactions"

    signed = read_changes(_policy_file(config, settings).parent)
    for earlier in (*signed, *unpack_changes(SavedNetwork.read(source).changes)):
        save_change(data.parent, earlier)
    change = PolicyChange(size, root, old, new)
    line = sign_policy_change(key_pair, new.log.name, change)
    return save_change(data.parent, Note(change.text(), (line,)))


async def sign_change(config: Path, note: Note, *, endpoint: str | None = None) -> Note:
    """Check a change as a validator, adopt it, and return it with the validator's signature.

    Args:
        config: The validator's settings, which get the new node.
        endpoint: The new node's address; None to look for it among the known operators.

    Raises:
        SettingsError: The change is not for this validator.
        RefusedError: It has signed a rival, or has more records than the new node.
        UnavailableError: It still runs, or lacks records and cannot fetch them.
        CheckpointMismatchError: It has other records.
    """
    settings = load(config, ValidatorSettings)
    change = PolicyChange.parse(note.text)
    policy_file = _policy_file(config, settings)
    data = Path(settings.data)
    own = _check_own_policy(policy_file, settings, change)
    node = msgspec.structs.replace(settings.node, node_key=change.new.log.public_key.hex())
    is_adopted = any(each.text == note.text for each in _signed_changes(policy_file, settings))
    is_takeover = not has_signed_change(note, change.old.log) and not is_adopted

    with ExitStack() as stack:
        if is_takeover or _size_of(data) < change.size:
            directory = stack.enter_context(_lock(settings))
            node = await _find_node(config, node, endpoint=endpoint, change=change)
            if _size_of(data) < change.size:
                following = msgspec.structs.replace(settings, node=node)
                await catch_up(following, directory, size=change.size)
        elif endpoint is not None:
            node = _moved(node, endpoint)
        _check_records(settings, change, is_takeover=is_takeover and own.log != change.new.log)

        # The signature leaves only after the validator has turned away from the old node.
        _rewrite_node(config, settings.node, node)
        write_policy(policy_file, replace(change.new, snapshot_every=own.snapshot_every))
        line = sign_policy_change(read_key(settings.key_file), settings.name, change)
        save_change(policy_file.parent, note.signed_by(line))
    return note.signed_by(line)


def _policy_file(config: Path, settings: ValidatorSettings) -> Path:
    return Path(settings.policy_file or config.parent / "policy.toml")


def _signed_changes(policy_file: Path, settings: ValidatorSettings) -> list[Note]:
    key = validator_key(settings.name, read_key(settings.key_file).public_key)
    return [note for note in read_changes(policy_file.parent) if has_signed_change(note, key)]


def _check_own_policy(file: Path, settings: ValidatorSettings, change: PolicyChange) -> Policy:
    """Return a validator's policy, if a change replaces it. One that joins has the new policy."""
    name = settings.name
    key = validator_key(name, read_key(settings.key_file).public_key)
    if key not in (*change.old.validators, *change.new.validators):
        raise SettingsError(f"neither policy of this change has a validator {name}: check --config")

    has_old_node = settings.node.node_key == change.old.log.public_key.hex()
    own = read_policy(file) if file.exists() else change.old if has_old_node else None
    if own and (is_same_policy(own, change.old) or is_same_policy(own, change.new)):
        return own
    for signed in _signed_changes(file, settings):
        if is_same_policy(PolicyChange.parse(signed.text).old, change.old):
            raise RefusedError(
                f"nothing was signed, because {name} has already signed a successor of this policy:"
                " agree with the other operators on that one"
            )
    raise SettingsError(
        f"nothing was signed, because {name} never had the policy that this change replaces: sign"
        " earlier changes first, or ask the node's operator"
    )


def _lock(settings: ValidatorSettings) -> DataDirectory:
    try:
        return DataDirectory(Path(settings.data))
    except DataInUseError as error:
        raise DataInUseError(
            f"nothing was signed, because {settings.name} is running: stop it, then sign"
        ) from error


def _size_of(data: Path) -> int:
    if not has_ledger(data):
        return 0
    with closing(open_log(data)) as log:
        return log.size


async def _find_node(
    config: Path, node: FollowedNode, *, endpoint: str | None, change: PolicyChange
) -> FollowedNode:
    """Return the node with its address, or with all possible ones if it does not answer yet.

    Raises:
        UnavailableError: It does not answer, and the validator needs records from it.
    """
    known = [endpoint] if endpoint else [*(e.node for e in known_operators(config)), node.endpoint]
    everywhere = ",".join(dict.fromkeys(endpoints_of(",".join(known))))
    key = change.new.log.public_key
    with suppress(UnavailableError):
        async with Watcher(everywhere, node_key=key, timeout_s=FIND_TIMEOUT_S) as client:
            await client.info()
            found = (each for each in known if client.place in endpoints_of(each))
            return _moved(node, next(found, everywhere))

    settings = load(config, ValidatorSettings)
    if _size_of(Path(settings.data)) < change.size:
        raise UnavailableError(
            f"{settings.name} has not checked all of the {change.size} transactions yet, and the"
            f" node of this change does not answer at {everywhere}: have it started, or name it"
            " with --node"
        )
    return _moved(node, everywhere)


def _moved(node: FollowedNode, endpoint: str) -> FollowedNode:
    is_same = endpoint == node.endpoint
    return node if is_same else FollowedNode(endpoint=endpoint, node_key=node.node_key)


def _check_records(settings: ValidatorSettings, change: PolicyChange, *, is_takeover: bool) -> None:
    name = settings.name
    data = Path(settings.data)
    if is_takeover and (size := _size_of(data)) > change.size:
        raise RefusedError(
            f"nothing was signed, because {name} has {size} transactions, and the new node's copy"
            f" only {change.size}: take over from the copy with the most transactions"
        )
    if stored_root(data, change.size) != change.root:
        raise CheckpointMismatchError(
            f"nothing was signed, because the {change.size} transactions of this change are not"
            f" those that {name} has checked: ask the node's operator"
        )


def _rewrite_node(config: Path, old: FollowedNode, new: FollowedNode) -> None:
    """Put another node into a validator's settings, and keep the rest as it is written."""
    changes: dict[str, object] = {"node.node_key": new.node_key}
    if new.endpoint != old.endpoint:
        changes |= {"node.endpoint": new.endpoint, "node.publish": None}
    change_settings(config, changes)
