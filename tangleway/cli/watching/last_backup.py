"""The age of a site's or a network's last backup, for `status`."""

import os
from pathlib import Path

from ledger_core.units import US_PER_S
from tangleway.basics.quantity_text import rough_duration
from tangleway.operations.backups.backup_history import read_history
from tangleway.operations.folders.site_folder import NODE_SETTINGS, noted_folder
from tangleway.operations.networks.operators import node_folder
from tangleway.operations.sites.layout import whole_site


def last_backup_us(path: Path) -> int | None:
    """Return when a site or network was last backed up; 0 for never, and None for other paths."""
    if (site := whole_site(path)) is not None:
        folder: Path | None = site.data
    elif path.is_dir():
        folder = node_folder(path) if (node_folder(path) / NODE_SETTINGS).exists() else None
    else:
        folder = noted_folder(path)
    return read_history(folder).latest_us if folder and os.access(folder, os.X_OK) else None


def backup_line(made_at_us: int, *, now_us: int) -> str:
    """Return the line of `status`."""
    return (
        f"backup    {rough_duration((now_us - made_at_us) // US_PER_S)} ago"
        if made_at_us
        else "backup    none yet"
    )
