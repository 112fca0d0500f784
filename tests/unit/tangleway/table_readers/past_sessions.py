"""Charge detail records as a back end exports them."""


def cdr(identity: str, start: str, end: str, energy: float, **more) -> dict:
    """Return a charge detail record with what OCPI 2.2.1 demands, as far as it matters."""
    return {
        "country_code": "NL", "party_id": "TWY", "id": identity,
        "start_date_time": start, "end_date_time": end,
        "cdr_location": {"id": "mill", "name": "Mill", "evse_uid": "1", "connector_id": "1"},
        "currency": "EUR", "charging_periods": [{"start_date_time": start, "dimensions": []}],
        "total_cost": {"excl_vat": 4.0, "incl_vat": 4.84}, "total_energy": energy,
        "total_energy_cost": {"excl_vat": 4.0}, "total_time": 8.1, "last_updated": end, **more,
    }  # fmt: skip
