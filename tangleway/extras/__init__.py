"""Optional features. Each knows the core; the core only knows `tangleway.basics.add_ons`.

- `till`: anonymous tokens, so that a car's trips cannot be linked;
- `channels`: signed and encrypted sensor data, which can be sold;
- `grid`: grid capacity, booked by quarter hours;
- `community`: solar power that neighbours share.
"""

__all__: list[str] = []
