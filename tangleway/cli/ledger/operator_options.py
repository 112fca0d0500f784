"""The options that name a network's validators and its broker."""

from typing import Annotated

from typer import Option

Validators = Annotated[
    list[str] | None,
    Option(
        "--validator",
        metavar="KEY",
        help="A validator: the line or file from `ledger key`, or a name to make its key here."
        " Repeatable.",
    ),
]
Quorum = Annotated[
    int | None, Option(metavar="N", help="How many validators must sign to make a payment final.")
]
OwnBroker = Annotated[
    str | None,
    Option("--broker", metavar="URL", help="Your own MQTT broker; `ledger run` then starts none."),
]
