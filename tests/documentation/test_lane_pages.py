"""The settings on the pages about barriers and tolls take effect in `site.toml`."""

import tomllib

from tangleway.operations.sites.layout import SiteLayout
from tangleway.operations.sites.site_file import read_parts
from tests.support.manual_pages import FENCE, ROOT


def examples(page):
    text = (ROOT / "docs/parking" / page).read_text("utf-8")
    return [block for language, block in FENCE.findall(text) if language == "toml"]


def sellers(folder, tables):
    file = folder / "site.toml"
    file.write_text(f'name = "lot"\n{tables}', "utf-8")
    return read_parts(SiteLayout(file, tomllib.loads(file.read_text("utf-8")))).sellers


def test_car_park_gets_the_barriers_of_the_example(tmp_path):
    tables = examples("car-parks.md")[0] + examples("gates.md")[0]
    car_park = sellers(tmp_path, tables)["car_park"]
    assert (car_park.entry.driver, car_park.exit.opens_on_fault) == ("tasmota", True)


def test_toll_gate_gets_the_camera_and_the_offline_limits_of_the_examples(tmp_path):
    camera, offline = examples("tolls.md")
    toll = '[toll_gate]\nlocation = [48.14, 11.59]\npricing.classes.car = "2"\n'

    gantry = sellers(tmp_path, f"{toll}gantry = true\ngate.heading = 90\n{camera}")["toll_gate"]
    assert (gantry.gate.camera.driver, gantry.gate.heading) == ("frigate", 90)

    gate = sellers(tmp_path, f'{toll}listen = "tcp://0.0.0.0:7411"\n{offline}')["toll_gate"]
    assert (gate.offline.max_total, gate.offline.within_s) == (50_000_000, 86_400)
    assert gate.listen == "tcp://0.0.0.0:7411"
