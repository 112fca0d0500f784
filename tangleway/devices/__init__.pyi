from .device_link import (
    DeviceLink as DeviceLink,
    DeviceMessage as DeviceMessage,
)
from .http_client import (
    BadRequestError as BadRequestError,
    HttpClient as HttpClient,
)
from .payloads import (
    UNREADABLE as UNREADABLE,
    document_of as document_of,
    fields_of as fields_of,
    time_of as time_of,
    value_at as value_at,
)
