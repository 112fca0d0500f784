"""Draws the manual's pictures from real runs: `make pictures`, which needs chromium.

Use an idle machine: the pictures show its waiting times. `python -m docs.pictures site` draws
only those of one part.
"""

import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from docs.pictures import (
    draw_car_park,
    draw_charts,
    draw_comparison,
    draw_dashboard,
    draw_demo,
    draw_site,
    draw_site_day,
    draw_talk,
)

PARTS = {
    "dashboard": draw_dashboard,
    "site": draw_site,
    "demo": draw_demo,
    "day": draw_site_day,
    "parking": draw_car_park,
    "charts": draw_charts,
    "comparison": draw_comparison,
    "talk": draw_talk,
}

for name in sys.argv[1:] or PARTS:
    with TemporaryDirectory() as folder:
        PARTS[name].draw(Path(folder))
