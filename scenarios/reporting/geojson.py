"""A simulation's roads and sellers with their results, as GeoJSON (RFC 7946)."""

from collections import defaultdict
from collections.abc import Iterator
from typing import Any

from ledger_core import TOKEN
from ledger_core.units import M_PER_KM, WH_PER_KWH
from scenarios.reporting.picture import Picture, SessionPicture
from scenarios.reporting.rows import Row
from scenarios.reporting.traffic import road_traffic
from vehicle_agent.simulated.roads.road_map import Position, road_length_m

DEGREE_DIGITS = 7
"""The precision of OpenStreetMap, about a centimetre."""


def geojson_of(picture: Picture) -> dict[str, Any]:
    """Return a collection with a line for each road, and a point for each seller."""
    credit = picture.city.source.credit
    return {
        "type": "FeatureCollection",
        **({"attribution": credit} if credit else {}),
        "features": [*_roads(picture), *_sellers(picture)],
    }


def _roads(picture: Picture) -> Iterator[Row]:
    for each in road_traffic(picture):
        road = each.road
        facts = {
            "kind": "road",
            "name": road.name,
            "from": road.ends[0],
            "to": road.ends[1],
            "one_way": road.one_way,
            "length_m": round(road_length_m(road, picture.city.places), 2),
            "cars": each.cars,
            "peak_hour_cars": max(each.cars_by_hour.values(), default=0),
            "km": round(each.driven_m / M_PER_KM, 6),
        }
        yield _feature("LineString", [_point(picture, at_m) for at_m in each.line], facts)


def _sellers(picture: Picture) -> Iterator[Row]:
    sessions = defaultdict[str, list[SessionPicture]](list)
    for session in picture.sessions:
        sessions[session.row.seller].append(session)
    for shop in picture.city.shops:
        sales = sessions[shop.name]
        facts = {
            "kind": shop.kind,
            "name": shop.name,
            "sales": len(sales),
            "kwh": sum(piece.energy_wh for each in sales for piece in each.pieces) / WH_PER_KWH,
            "paid": sum(each.row.paid for each in sales) / TOKEN,
        }
        yield _feature("Point", _point(picture, shop.at_m), facts)


def _point(picture: Picture, at_m: Position) -> list[float]:
    lat, lon = picture.city.source.degrees(at_m)
    return [round(lon, DEGREE_DIGITS), round(lat, DEGREE_DIGITS)]


def _feature(shape: str, coordinates: object, facts: Row) -> Row:
    geometry = {"type": shape, "coordinates": coordinates}
    return {"type": "Feature", "geometry": geometry, "properties": facts}
