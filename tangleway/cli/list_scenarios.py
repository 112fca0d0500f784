"""The verb `scenarios`: lists the included scenarios, and prints their files."""

from typing import Annotated

import typer
from typer import Argument

import scenarios
from tangleway.basics.terminal_lines import say, say_json
from tangleway.cli.arguments.options import Json
from tangleway.cli.completion import scenario_names

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command("scenarios", epilog="Example: tangleway scenarios commute")
def scenario_list(
    story: Annotated[
        str | None,
        Argument(
            metavar="[SCENARIO]",
            help="Show this scenario's file instead of the list.",
            autocompletion=scenario_names,
        ),
    ] = None,
    json: Json = False,
) -> None:
    """List the included scenarios, or show one of them.

    A scenario is a TOML file: save the output, change it, and run your own.
    """
    if story is not None:
        say(*scenarios.find_scenario(story).read_text("utf-8").split("\n"), end="")
        return
    found = scenarios.scenario_files()
    if json:
        names = ("name", "title", "about", "path")
        items = [{name: str(getattr(each, name)) for name in names} for each in found]
        say_json({"schema": "tangleway.stories/1", "items": items}, indent=2)
        return
    width = max(len(each.name) for each in found)
    say(*(f"{each.name:{width}}  {each.about}" for each in found))


verbs.command("stories", help="Another name for `scenarios`.", epilog="Example: tangleway stories")(
    scenario_list
)
