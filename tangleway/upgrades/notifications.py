"""Converts a notifier's file of releases up to 0.10.0, whose table `post` has no kinds."""

from sqlalchemy import Connection, inspect

from tangleway.upgrades.converted_fields import converts

_MOVE = """
    INSERT OR REPLACE INTO notification (subject, code, about, kind, problem, state)
    SELECT subject, code, about, 'general', problem, state FROM post
"""


@converts("0.13.0", "table post ")
def move_posts(file: Connection) -> None:
    """Move the alerts to `notification`, in the caller's transaction. The file has no number."""
    if inspect(file).has_table("post"):
        file.exec_driver_sql(_MOVE)
        file.exec_driver_sql("DROP TABLE post")
