"""The settings of the extras' agents.

They belong to the core because scenario files have their keys, and scenarios are read without
extras.
"""

__all__: list[str] = []
