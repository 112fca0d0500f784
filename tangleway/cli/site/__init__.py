"""The verb `site`: commands for the owner and the staff of a site.

Each subject has its own module. All find their site with `find_site`, and most send it a
command with the functions of `sending`.
"""

import typer

from tangleway.cli.arguments.lazy_verbs import lazy_group

__all__ = ["VERBS", "verbs"]

VERBS = {
    "new": ("site.new", "Write the folder of a new site, with one file to edit."),
    "run": ("site.run", "Run a site: its ledger, sellers and kiosk."),
    "join": ("site.join", "Let a site sell to the cars of a network."),
    "stickers": (
        "site.stickers",
        "Write one sheet to print, with the QR codes of all outlets and barriers.",
    ),
    "show": ("site.show", "Show each outlet, the cars inside, and the barriers."),
    "stop": ("site.outlets", "End the sale at an outlet."),
    "start": ("site.outlets", "Start a free charge for the cable that is in."),
    "refund": ("refund", "Refund a sale to the card or account that has paid it."),
    "close": ("site.outlets", "Take an outlet out of service."),
    "resume": ("site.outlets", "Put a closed outlet back into service."),
    "dismiss": ("site.outlets", "End the alerts about an outlet's shortfalls."),
    "unlock": ("site.stations", "Ask an OCPP station to release a cable."),
    "reset": ("site.stations", "Ask an OCPP station to restart."),
    "release": ("site.release", "Give an OCPP station back, with its old settings."),
    "messages": (
        "site.messages",
        "Show the trace of a station, an outlet or a barrier, or past alerts.",
    ),
    "diagnostics": (
        "site.diagnostics",
        "Write one file to send, with versions, settings, status, logs and traces.",
    ),
    "report": ("site.report", "Show uptime, failed attempts and sales in a period."),
    "plug": ("site.emulation", "Plug a car into an emulated station."),
    "unplug": ("site.emulation", "Unplug the car from an emulated station."),
    "tap": ("site.emulation", "Hold up a badge at an emulated station."),
    "drive": (
        "site.emulation",
        "Drive a car up to an emulated barrier; it passes when that opens.",
    ),
}
"""For each verb: its module in `tangleway.cli`, and its summary."""

verbs = typer.Typer(
    name="site",
    cls=lazy_group(VERBS),
    rich_markup_mode=None,
    epilog="Example: tangleway site new mill --emulated. The other commands take the site's folder"
    " first, or find it as the current one: tangleway site show mill.",
)
