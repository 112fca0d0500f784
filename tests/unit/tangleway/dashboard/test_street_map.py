"""The map of a district: true to scale, with street names, prices, zoom, pan and a car's route."""

import math
import random
import re

import pytest

from tangleway.dashboard.app import DashboardApp
from tangleway.dashboard.drawing.city import CityPicture
from tangleway.dashboard.drawing.map_camera import MapFrame
from tangleway.dashboard.drawing.signs import ASCII, Signs
from tangleway.dashboard.drawing.street_marks import crossed_cells, line_marks
from tangleway.dashboard.model import take
from tangleway.dashboard.observed import MapPoint
from tangleway.dashboard.widgets.city_map import CityMap
from tests.support.dashboard.page_text import text
from tests.support.dashboard.received import began, model_of, news
from tests.unit.tangleway.dashboard.small_city import advert, driving
from tests.unit.tangleway.dashboard.still import StillViewer, is_ascii_screen, picture
from tests.unit.tangleway.dashboard.still_site import settled_picture

SIZES = ((80, 24), (120, 36), (200, 50))

ROUTE = ["0-0", "1-0", "2-0", "2-1", "2-2"]
ITINERARY = {"0": "park for 1 h", "1": "drive to 2nd Avenue / 2nd Street", "2": "charge to 80 %"}


def district():
    """Return 7 by 7 junctions, 1,200 m wide and 1,800 m high, with a charger and two cars."""
    cells = [(x, y) for x in range(7) for y in range(7)]
    roads = {(f"{x}-{y}", f"{x + 1}-{y}"): f"{y}th Street" for x, y in cells if x < 6}
    roads |= {(f"{x}-{y}", f"{x}-{y + 1}"): f"{x}th Ave" for x, y in cells if y < 6}
    places = tuple(MapPoint(f"{x}-{y}", 200 * x, 300 * y) for x, y in cells)
    model = model_of(
        began(agents=(), places=places, roads=tuple(roads), road_names=tuple(roads.values())),
        advert("mill", "charger", (1200, 1800)),
        news(0, "mill", "seller", outlets={"1": "free"}, conditions={"price": 340_000}),
        driving(0, "anna", (0, 0)),
        news(0, "anna", "vehicle", route=ROUTE, itinerary=ITINERARY, step=1),
    )
    take(model, news(0, "ben", "vehicle", topic="vehicle", position_m=[600, 900], doing="at 3-3"))
    return model


def drawn(model, picture=None, *, size=(120, 36), **options):
    picture = picture or CityPicture(Signs(), is_to_scale=True)
    return text(picture.draw(model, columns=size[0], rows=size[1], **options)), picture


@pytest.mark.parametrize("size", SIZES)
def test_map_keeps_the_towns_proportions_and_its_scale_bar_is_true(size):
    screen, picture = drawn(district(), size=size)

    (bottom, left), (top, right) = picture.cells["anna"], picture.cells["mill"]
    assert right - left == pytest.approx(2 * (bottom - top) * 1200 / 1800, abs=1)
    bar, length, unit = screen.splitlines()[-1].split()[:3]
    length_m = float(length) * {"m": 1, "km": 1000}[unit]
    assert len(bar) - 1 == pytest.approx((right - left) * length_m / 1200, abs=1)


def test_map_has_street_names_and_a_sellers_present_price():
    model = district()
    screen, picture = drawn(model)
    assert "th Street" in screen
    assert "⌁1 0.34 mill" in screen

    take(model, news(1, "mill", "seller", outlets={"1": "free"}, conditions={"price": 680_000}))
    assert "⌁1 0.68 mill" in drawn(model, picture)[0]


def test_labels_on_a_small_map_are_whole_and_no_road_shows_through_them():
    model = district()
    outlets = {str(number): "free" if number < 5 else "occupied" for number in range(12)}
    for name, position in (("west", (400, 900)), ("east", (800, 900)), ("north", (600, 1100))):
        take(model, advert(name, "charger", position))
        take(model, news(0, name, "seller", outlets=outlets, conditions={"price": 340_000}))
    take(model, driving(0, "commuter-birch-4", (600, 900)))

    small = drawn(model, size=(44, 9), followed="commuter-birch-4")[0]
    large = drawn(model, size=(80, 18))[0]

    assert "commuter-birch-4" in small
    for screen in (small, large):
        assert len(re.findall(r"⌁5 0\.34(?!\S)", screen)) == 3, screen


def test_road_and_its_car_follow_the_roads_bends():
    places = (MapPoint("a", 0, 0), MapPoint("b", 1000, 0))
    shapes = (((0.0, 500.0), (1000.0, 500.0)),)
    model = model_of(
        began(agents=(), places=places, roads=(("a", "b"),), road_shapes=shapes),
        driving(0, "anna", (500, 500)),
    )

    screen, picture = drawn(model, CityPicture(ASCII), size=(47, 13))

    assert "----o----" in screen.splitlines()[picture.cells["anna"][0]]
    assert screen.splitlines()[8].split() == ["|", "|"]


def test_selected_cars_route_is_drawn_until_it_has_arrived():
    model = district()
    screen, picture = drawn(model, chosen="anna")
    rows = screen.splitlines()
    marks = [(y, x) for y, row in enumerate(rows) for x, sign in enumerate(row) if sign in "•◆"]
    frame = picture._town.ground.frame
    (bottom, _), (top, right) = frame.cell((0, 0)), frame.cell((400, 600))

    assert rows[top][right] == "◆"
    assert {y for y, _ in marks} == set(range(top, bottom + 1))
    assert all(y == bottom or x == right for y, x in marks)
    take(model, news(1, "anna", "vehicle", route=[]))
    assert "•" not in drawn(model, picture, chosen="anna")[0]


def test_paused_map_shows_a_car_where_it_has_last_reported():
    model = district()
    _, picture = drawn(model)
    take(model, driving(1, "anna", (400, 0)))

    assert drawn(model, picture)[1].position_of("anna") == (0, 0)
    assert drawn(model, picture, is_paused=True)[1].position_of("anna") == (400, 0)


def test_lines_of_any_length_stay_on_the_map_and_pass_their_visible_points():
    chance = random.Random(877_000)
    frame = MapFrame((0.0, 0.0), 10.0, 30, 11)
    for _ in range(300):
        inside = (chance.uniform(-140, 140), chance.uniform(-100, 100))
        angle = chance.choice([0, math.pi / 2, chance.uniform(0, math.tau)])
        ends = [
            (inside[0] + reach_m * math.cos(angle), inside[1] + reach_m * math.sin(angle))
            for reach_m in (-(10 ** chance.uniform(0, 7)), 10 ** chance.uniform(0, 7))
        ]
        for cells in (crossed_cells(frame, [ends]), line_marks(frame, [ends], Signs())):
            rows, columns = zip(*(found := list(cells)), strict=True)
            assert 0 <= min(rows) <= max(rows) < 11
            assert 0 <= min(columns) <= max(columns) < 30
            assert min(math.dist(each, frame.cell(inside)) for each in found) < 2


@pytest.mark.heavy
async def test_z_zooms_and_arrows_then_move_the_map_within_the_town():
    app = DashboardApp(StillViewer(district()), start="map")
    async with app.run_test(size=(80, 24), notifications=True) as pilot:
        city = app.query_one("#city", CityMap)
        whole = await settled_picture(pilot)
        await pilot.press("z", "z")
        assert ("mill" in picture(app), "┤ 200 m" in picture(app)) == (False, True)

        await pilot.press(*["up"] * 9, "right")
        assert ("mill" in picture(app), city.chosen) == (True, None)

        await pilot.press("h", "h", "h")  # Selecting brings an agent into view.
        assert city.chosen in {"anna", "ben"}
        assert f" {city.chosen} " in city.text()

        app.pane._is_chosen = False
        await pilot.press("Z", "Z")
        assert await settled_picture(pilot) == whole
        await pilot.press("Z")
        assert "shows the whole town" in await settled_picture(pilot)

        app.pane.point_at("ben")
        for key, name in (("k", "mill"), ("j", "ben"), ("h", "anna"), ("l", "ben")):
            await pilot.press(key)
            assert city.chosen == name, key


@pytest.mark.heavy
async def test_f_follows_a_driving_car_until_the_next_f_or_arrow():
    model = district()
    app = DashboardApp(StillViewer(model), start="map")
    async with app.run_test(size=(80, 24)) as pilot:
        city = app.query_one("#city", CityMap)
        await pilot.press("f", "z")
        assert "following ● anna" in picture(app)

        take(model, driving(1, "anna", (1200, 1650)))
        model.now_us += 2_000_000
        await pilot.press("space", "space")
        assert " anna " in city.text()
        assert "mill" in city.text()

        for key in ("f", "down"):
            assert city.is_following
            await pilot.press(key)
            assert "following" not in picture(app)
            await pilot.press("f")


@pytest.mark.heavy
@pytest.mark.parametrize("is_ascii", [False, True])
async def test_followed_car_and_its_itinerary_fit_every_size(is_ascii):
    app = DashboardApp(StillViewer(district()), start="map", ascii=is_ascii)
    async with app.run_test(size=SIZES[0]) as pilot:
        await pilot.press("f")
        for size in SIZES:
            await pilot.resize_terminal(*size)
            screen = await settled_picture(pilot)
            for words in ("following", "00 m", "th Street", "z Z Zoom  f Follow", "q Quit"):
                assert words in screen
            await pilot.press("enter")
            page = await settled_picture(pilot)
            assert "itinerary     1. park for 1 h" in page
            assert f"{'>' if is_ascii else '►'} 2. drive to 2nd Avenue / 2nd Street" in page
            assert is_ascii_screen(screen + page) == is_ascii
            await pilot.press("escape")
