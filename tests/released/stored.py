"""Records a run's ledger, receipts, policy and journals as text.

`python tests/released/stored.py RUN FILE` writes a run's folder from any version as JSON lines: the
name of each file with its text, or with the SQL statements that recreate its database.
"""

import json
import sqlite3
import sys
from contextlib import closing
from pathlib import Path

KEPT = (
    "policy.toml", "ledger/genesis.bin", "ledger/data/log.sqlite", "ledger/data/checkpoints.sqlite",
    "*/journal.db", "*/receipts/*.json",
)  # fmt: skip
"""The files that cannot be generated again."""

NUMBERS = ("application_id", "user_version")
"""The pragmas that identify a database's format; a dump omits them."""


def written(file: Path) -> str:
    """Return a file as text; a database as statements."""
    content = file.read_bytes()
    if not content.startswith(b"SQLite format 3"):
        return content.hex() if file.suffix == ".bin" else content.decode()
    with closing(sqlite3.connect(file)) as database:
        numbers = [(name, database.execute(f"PRAGMA {name}").fetchone()[0]) for name in NUMBERS]
        lines = [f"PRAGMA {name} = {number};" for name, number in numbers]
        return "\n".join([*lines, *database.iterdump()])


def put_back(text: str, file: Path) -> None:
    """Restore a file from its text."""
    file.parent.mkdir(parents=True, exist_ok=True)
    if not text.startswith("PRAGMA "):
        file.write_bytes(bytes.fromhex(text) if file.suffix == ".bin" else text.encode())
        return
    with closing(sqlite3.connect(file)) as database:
        database.executescript(text)


if __name__ == "__main__":
    run, output = map(Path, sys.argv[1:])
    files = sorted(file for pattern in KEPT for file in run.glob(pattern))
    lines = [json.dumps([str(file.relative_to(run)), written(file)]) for file in files]
    output.write_text("\n".join(lines) + "\n", "utf-8")
