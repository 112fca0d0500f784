"""Lets all kiosks of a process share the compiled code of their templates."""

from types import CodeType

from jinja2.bccache import Bucket, BytecodeCache


class MemoryBytecodeCache(BytecodeCache):
    """The code of templates, by their name and the checksum of their text."""

    def __init__(self) -> None:
        self._code: dict[tuple[str, str], CodeType | None] = {}

    def load_bytecode(self, bucket: Bucket) -> None:
        """Give a bucket its template's code, if that has been compiled before."""
        bucket.code = self._code.get((bucket.key, bucket.checksum))

    def dump_bytecode(self, bucket: Bucket) -> None:
        """Keep the code that has just been compiled."""
        self._code[bucket.key, bucket.checksum] = bucket.code


COMPILED_TEMPLATES = MemoryBytecodeCache()
"""Only for environments with the same options and filters, because the code depends on those."""
