"""The journal, in which an agent saves its dialogues and notes before it acts on them.

- `journal` defines the interface and its data, which `sql_journal` and `memory_journal` store.
- `session_summary` converts a running dialogue to that data, and `writer` decides when to save it.
- `reopening` does the reverse after a restart.
- `receipt_notes` records which sessions still need their receipt.
- `restore_mark` and `restore_tables` tell an agent that its journal comes from a backup.
"""
