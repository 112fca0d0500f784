"""Plans, before a scenario's run, when drivers with `arrive_s` or `flexible_s` leave."""
