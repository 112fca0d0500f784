"""The sentence with which a command or function refuses to run on another system than Linux."""


def needs_linux(what: str) -> str:
    """Return the sentence for something that cannot run on this system."""
    return f"{what} needs Linux: run it there, for example in a virtual machine or in WSL"
