"""The table `bank_refund` of releases up to 0.11.0, which had a row for each part of a total."""

from typing import Any

from sqlalchemy import Connection, inspect

STATUSES = {
    "unknown": "unknown",
    "blocked": "disputed",
    "unverified": "disputed",
    "failed": "failed",
    "pending": "pending",
}
"""Today's status for each old one, the most pressing first. All others count as paid."""


def take_released_orders(file: Connection) -> list[dict[str, Any]]:
    """Empty the table, and return the columns of one order for each of its payments."""
    if not inspect(file).has_table("bank_refund"):
        return []
    rows: dict[str, list[Any]] = {}
    for row in file.exec_driver_sql("SELECT * FROM bank_refund").mappings().all():
        rows.setdefault(row["payment_id"], []).append(row)
    file.exec_driver_sql("DELETE FROM bank_refund").close()

    orders = []
    for payment_id, own in rows.items():
        row = next((it for status in STATUSES for it in own if it["status"] == status), own[-1])
        orders.append(
            {
                "payment_id": payment_id,
                "total": sum(each["amount"] for each in own),
                "status": STATUSES.get(row["status"], "paid"),
                "difference": row.get("difference") or row["amount"],
                "disputed": None,
                **{name: row[name] for name in ("purpose", "since_us", "checked_us")},
            }
        )
    return orders
