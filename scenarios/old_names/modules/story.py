"""The old name of `scenarios.schema.document`."""

from scenarios.schema import document

Story = document.Scenario


def __getattr__(name: str) -> object:
    if name.startswith("_"):
        raise AttributeError(name)
    return getattr(document, name)
