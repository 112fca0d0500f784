"""The argument and the option that name a site."""

from pathlib import Path
from typing import Annotated

from typer import Argument, Option

SitePath = Annotated[
    Path | None,
    Option(
        "--config",
        "--site",
        metavar="PATH",
        help="The site's settings file or folder; default: the current folder.",
    ),
]

SiteFolder = Annotated[
    Path | None,
    Argument(metavar="[FOLDER]", help="The site's folder or file; default: the current folder."),
]
