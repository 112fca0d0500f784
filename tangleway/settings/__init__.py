"""Reads and checks settings files and key files.

- `load` reads a TOML file into a frozen settings class (`msgspec.Struct`). For an unknown or
  missing key, a wrong type or range, one sentence names the file, the key and the valid values.
  `FilePath` marks keys whose relative paths are relative to the file.
- Variables `TANGLEWAY_<SECTION>_<KEY>` override the file (`clock.speed` is `TANGLEWAY_CLOCK_SPEED`,
  a key outside any section is `TANGLEWAY_<KEY>`).
- `settings_with_origins` returns the origin of each value, and hides secrets.
- `dump` writes settings as TOML text that loads into an equal value.
- `read_key` and `write_key` store a `KeyPair` in a file that only its owner can read,
  `read_password` reads a password from such a file, `without_secrets` removes secrets from an
  address.

The unit is at the end of a key's name (`timeout_s`), money is in base units, and `true` is not a
number. Quantities may also be written with units: `"0.42"`, `"22 kW"`; `MONEY` marks keys with
money, and `settings_warnings` finds probable mistakes. `text_of` reads text in any encoding.
`log_renderer` gives all processes the same log format.

pydantic-settings is not used, because it silently converts values that we want to refuse.
"""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
