"""Changes the settings of a machine from 0.6.0, so that etcd holds the ledger's head."""

import re
import shutil
from pathlib import Path

from ledger_core import InputError
from tangleway.operations.folders.site_folder import NODE_SETTINGS
from tangleway.operations.machines.database_files import (
    API_V3,
    ETCD_SETTINGS,
    PATRONI_SETTINGS,
    SAFEGUARDS,
    node_settings,
    read_login,
)
from tangleway.operations.machines.machine import DATABASE, TownMachine
from tangleway.operations.processes.part_runner import emit
from tangleway.settings import read_table
from tangleway.settings.editing import change_settings, read_text, replace_text

_ETCD_CHANGES = (
    (r"^enable-v2: .*\n", API_V3),
    # A cluster of its own, which only machines with a converted folder can join.
    (r'^(data-dir: "?[^"\n]*)', r"\g<1>3"),
    (r'^(initial-cluster-token: "?)', r"\1v3-"),
)
_PATRONI_CHANGES = (
    (r"^(# Version 2 of etcd's API.*\n#.*\n)?etcd3?:$", "etcd3:"),
    (r"^postgresql:\n", f"postgresql:\n{SAFEGUARDS}"),
    (r"^( +)(password: .*\n)", r"\1\2\1sslmode: verify-ca\n"),
)


def upgrade_folder(folder: Path, machine: TownMachine) -> None:
    """Upgrade a machine's folder unless it is current. An interrupted upgrade continues.

    What the operator has changed in the files stays, except for the node's `store`.

    Raises:
        InputError: A file cannot be changed.
    """
    if "etcd" in read_table(folder / NODE_SETTINGS):
        return
    database = folder / DATABASE
    superuser = read_login(database, "superuser")
    _change(database / ETCD_SETTINGS, _ETCD_CHANGES, done_with=API_V3)
    _change(database / PATRONI_SETTINGS, _PATRONI_CHANGES, done_with=SAFEGUARDS)
    shutil.rmtree(database / "etcd", ignore_errors=True)  # It had only Patroni's keys.
    (folder / "data" / "store.timeline").unlink(missing_ok=True)
    changes = node_settings(machine.places, machine.number, superuser)
    change_settings(folder / NODE_SETTINGS, changes)
    emit("this machine is upgraded; the town starts once all machines are")


def _change(file: Path, changes: tuple[tuple[str, str], ...], *, done_with: str) -> None:
    text = read_text(file)
    if done_with in text:
        return
    for pattern, replacement in changes:
        text, count = re.subn(pattern, replacement, text, flags=re.MULTILINE)
        if not count:
            raise InputError(f"{file} cannot be upgraded: put back what ledger new wrote")
    replace_text(file, text)
