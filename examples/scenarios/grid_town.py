"""A town built in a loop: 400 junctions, a charger in each quarter, and a car wash."""

import tangleway as tw

SIZE = 20
town = {"title": "Grid town", "speed": 300, "place": [], "road": [], "charger": []}
for x in range(SIZE):
    for y in range(SIZE):
        town["place"].append({"name": f"{x}-{y}", "position_m": [200 * x, 200 * y]})
        neighbours = [f"{x - 1}-{y}"] * (x > 0) + [f"{x}-{y - 1}"] * (y > 0)
        town["road"] += [{"ends": [f"{x}-{y}", other]} for other in neighbours]

for place in ("5-5", "5-15", "15-5", "15-15"):
    town["charger"].append({"place": place, "outlets": 2, "slice_wh": "2 kWh", "price": "0.40"})
town["shop"] = [{"name": "foam", "place": "10-10", "item": "wash", "price": "8"}]

steps = [
    {"step": "charge", "energy_wh": "10 kWh"},
    {"step": "buy", "item": "wash"},
    {"step": "drive", "to": "0-0"},
]
vary = {"place": [place["name"] for place in town["place"]], "delay_s": [0, "1 h"]}
cars = {"count": 8, "place": "0-0", "vary": vary}
town["vehicle"] = [{**cars, "itinerary": steps}]

run = tw.simulate(town)
run.save_page("grid_town.html")
print(len(run.sales), "sales,", len(run.skipped), "steps given up: see grid_town.html")
