"""A driver for a wallbox that answers web requests: adapt the two methods to yours."""

from charger_agent import ChargerReading, SimpleCharger, web_request


class WebCharger(SimpleCharger):
    """The outlet's options name the wallbox's `address`, such as `192.168.1.40:80`."""

    phases = 3
    meter_step_wh = 1

    def read(self) -> ChargerReading:
        """Return the wallbox's state and its meter."""
        status = web_request(f"http://{self.options['address']}/status")
        return ChargerReading(
            has_car=status["state"] in ("connected", "charging"),
            power_w=status["power_kw"] * 1_000,
            energy_wh=status["total_kwh"] * 1_000,
            fault="the wallbox reports an error" if status["state"] == "error" else "",
        )

    def set_current(self, amperes: int) -> None:
        """Allow 6 A or more on each phase, or switch the power off for 0."""
        web_request(f"http://{self.options['address']}/limit", {"amperes": amperes})
