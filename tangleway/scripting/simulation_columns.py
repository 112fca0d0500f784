"""The columns of a simulation's tables, which their DataFrames have even without rows."""

from collections.abc import Mapping

SIMULATION_COLUMNS: Mapping[str, Mapping[str, type]] = {
    "sales": {
        **dict.fromkeys(("buyer", "seller", "service", "place", "state"), str),
        **dict.fromkeys(("start_h", "end_h", "kwh", "price", "paid"), float),
        "reason": str,
        **dict.fromkeys(("sold_kwh", "earned"), float),
        "owner": str,
    },
    "power": {"seller": str, **dict.fromkeys(("hour", "kw", "price", "limit_kw"), float)},
    "steps": {
        "vehicle": str,
        "step": int,
        **dict.fromkeys(("kind", "place", "seller"), str),
        **dict.fromkeys(("arrival_h", "wait_h", "start_h", "charged_h", "end_h"), float),
        **dict.fromkeys(("wanted_kwh", "kwh", "charge_percent", "paid"), float),
        "late": bool,
        "reason": str,
        **dict.fromkeys(("km", "sold_kwh", "earned", "delay_h", "schedule_delay_h"), float),
    },
    "skipped": {"vehicle": str, "step": int, "kind": str, "hour": float, "reason": str},
    "negotiations": {
        "negotiation": int,
        "round": int,
        "hour": float,
        **dict.fromkeys(("buyer", "seller", "service"), str),
        **dict.fromkeys(("ask", "bid"), float),
        **dict.fromkeys(("outcome", "reason"), str),
    },
    "roads": {
        **dict.fromkeys(("from", "to", "name"), str),
        **dict.fromkeys(("hour", "cars"), int),
        "km": float,
    },
    "changes": {
        "hour": float,
        **dict.fromkeys(("kind", "name"), str),
        **dict.fromkeys(("price", "limit_kw"), float),
        "closed": object,
        "end_h": float,
    },
    "ledger": {
        "id": str,
        "hour": float,
        **dict.fromkeys(("kind", "payer", "payee"), str),
        **dict.fromkeys(("amount", "held"), float),
        "hold": str,
        "parents": object,
    },
}
