"""The ledger's node fails for half an hour. Who notices, and is everything paid in the end?"""

import tangleway as tw

car = {"charge_percent": 20, "itinerary": [{"step": "charge", "energy_wh": "22 kWh"}]}
mill = {"name": "mill", "outlets": 2, "price": "0.40"}
cars = [car | {"name": "early"}, car | {"name": "late", "starts_s": "08:20"}]

with tw.start({"charger": [mill], "vehicle": cars}) as town:
    town.run_until("08:10")
    town.fail("node", for_s="30 min")
    for time in ("08:30", "08:50"):
        town.run_until(time)
        assert town.state is not None
        print(time, {name: f"{each['kw']:.0f} kW" for name, each in town.state.cars.items()})
    run = town.finish()  # It raises an error unless all checks hold.

for sale in run.sales:
    print(f"{sale['buyer']} gets {sale['kwh']:.0f} kWh, and pays {sale['paid']:.2f}")
