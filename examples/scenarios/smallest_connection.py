"""Which of the usual connections is the smallest that gives six commuters their energy?

Plots the missing energy in connection.svg, and the load of the answer in connection.html.
"""

from pathlib import Path

import tangleway as tw

town = tw.read_scenario(Path(__file__).with_name("town.toml"))
site = town["charger"][0] | {"outlets": 6}
town["charger"] = [site]
town["vehicle"][0]["itinerary"][1]["leaves_s"] = "12:00"  # plus each car's own delay

missing = {}
for kw in (7, 11, 15, 22, 30, 44):
    site["site_power_w"] = kw * 1000
    run = tw.simulate(town)
    missing[kw] = sum(step["wanted_kwh"] - step["kwh"] for step in run.steps)
    print(f"{kw} kW: {missing[kw]:.1f} kWh missing")
    if missing[kw] < 0.1:
        print(f"{kw} kW are enough")
        run.save_page("connection.html")
        break

bars = "".join(
    f'<g transform="translate(10 {30 * row + 10})"><text y="16">{kw} kW</text>'
    f'<rect x="60" width="{6 * kwh:.0f}" height="22" fill="steelblue"/>'
    f'<text x="{66 + 6 * kwh:.0f}" y="16">{kwh:.0f} kWh missing</text></g>'
    for row, (kw, kwh) in enumerate(missing.items())
)
svg = f'<svg xmlns="http://www.w3.org/2000/svg" width="600" height="200">{bars}</svg>'
Path("connection.svg").write_text(svg, encoding="utf-8")
