"""A validator makes its own key (`ledger key`), and joins with it (`validator --join`)."""

from pathlib import Path
from typing import Annotated

import typer
from typer import Argument, Option

from ledger_core import InputError, KeyPair, RefusedError, parse_records, validator_key
from tangleway.basics.private_files import FOLDER_MODE
from tangleway.basics.terminal_lines import remark, say
from tangleway.node import FollowedNode, ValidatorSettings
from tangleway.operations.networks.joining import (
    moved_node,
    own_host,
    read_invitation,
    refuse_other_network,
    save_invitation,
)
from tangleway.operations.networks.new import write_validator
from tangleway.operations.networks.operators import VALIDATOR_PORT, check_name, operator_at
from tangleway.settings import load, read_key, write_key
from tangleway.settings.editing import change_settings

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway ledger key city --host city.example")
def key(
    name: Annotated[str, Argument(metavar="NAME", help="The validator's name, and its folder.")],
    *,
    host: Annotated[
        str, Option(metavar="HOST", help="Where devices reach this machine if it takes over.")
    ] = "127.0.0.1",
    port: Annotated[
        int, Option(help="Its node's port then; events, broker and changes use the next three.")
    ] = VALIDATOR_PORT,
) -> None:
    """Make a validator's key, and print its public half.

    The node's operator passes this line, or the file NAME/NAME.pub, to --validator of `ledger new`
    or `ledger change`. An existing key is kept.
    """
    public = _write_keys(name, host=host, port=port)
    say(public.read_text("utf-8").strip())
    remark(f"give this line or {public} to the node's operator; the secret key stays in {name}")


def _write_keys(name: str, *, host: str, port: int) -> Path:
    """Create a validator's key if it has none, and return the file with its public half."""
    check_name(name)
    operator_at(name, host, port)
    secret = Path(name, f"{name}.key")
    public = Path(name, f"{name}.pub")
    try:
        secret.parent.mkdir(mode=FOLDER_MODE, exist_ok=True)
        if not secret.exists() and not Path(name, "validator.toml").exists():
            write_key(secret, KeyPair.generate())
        half = validator_key(name, read_key(secret).public_key).encode()
        public.write_text(f"{half}@{host}:{port}\n", "utf-8")
    except OSError as error:
        raise InputError(f"cannot write the folder {name}: {error.strerror}") from error
    return public


def join_as_validator(name: str, file: Path) -> Path:
    """Return the settings of a validator in the folder of its name; write them if they are new.

    Raises:
        RefusedError: The invitation's policy does not have the validator's key.
    """
    check_name(name)
    invitation = read_invitation(file)
    folder = Path(name)
    config = folder / "validator.toml"
    public = folder / f"{name}.pub"
    refuse_other_network(folder, invitation)
    if config.exists():
        data = Path(load(config, ValidatorSettings).data)
        change_settings(config, moved_node(config, invitation, table="node", data=data))
        save_invitation(folder, invitation)  # A takeover uses its broker's password.
        return config
    if not public.exists():
        _write_keys(name, host=own_host(invitation), port=VALIDATOR_PORT)

    policy = invitation.trusted
    if validator_key(name, read_key(folder / f"{name}.key").public_key) not in policy.validators:
        raise RefusedError(
            f"{invitation.network} has not admitted this key yet: send {public} to the node's"
            " operator for `ledger change --validator`, then join with the new invitation"
        )
    node = FollowedNode(endpoint=invitation.operators[0].node, node_key=policy.log.public_key.hex())
    record = parse_records(bytes.fromhex(invitation.genesis)).reshape(())
    invitation.save(folder)
    write_validator(folder, None, record=record, policy=policy, node=node)
    return config
