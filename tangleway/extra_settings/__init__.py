"""The settings of the extras' agents.

They belong to the core because story files have their keys, and stories are read without extras.
"""

__all__: list[str] = []
