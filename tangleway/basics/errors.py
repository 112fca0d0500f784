"""Errors of addresses and ports."""

from ledger_core import InputError, UnavailableError


class EndpointError(InputError):
    """An endpoint is invalid or belongs to another machine; the message explains the format."""


class PortInUseError(UnavailableError):
    """Another program uses the port."""
