from .dumping import (
    dump as dump,
)
from .errors import (
    EndpointError as EndpointError,
    KeyFileError as KeyFileError,
    PortInUseError as PortInUseError,
    SettingsError as SettingsError,
)
from .key_files import (
    read_key as read_key,
    write_key as write_key,
)
from .loading import from_table as from_table, load as load, read_table as read_table
from .log_lines import (
    log_renderer as log_renderer,
)
from .origins import Setting as Setting, settings_with_origins as settings_with_origins
from .passwords import (
    read_password as read_password,
    without_secrets as without_secrets,
)
from .quantities import (
    MONEY as MONEY,
    UNITS as UNITS,
    CurrencyCode as CurrencyCode,
    quantity as quantity,
    settings_warnings as settings_warnings,
)
from .shapes import (
    FilePath as FilePath,
)
from .texts import (
    text_of as text_of,
)
