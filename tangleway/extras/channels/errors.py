"""The errors of this package by cause; the base classes are in `ledger_core`.

```
InputError
├── ChannelError           a channel, message or list of subscribers is invalid
└── MessageTooLargeError   a message is over the size limit
RefusedError
└── ChannelRefusedError    nobody sells the messages, or only above the price limit
DamagedError
└── ChannelStateError      a publisher's saved state cannot be read
CheckFailedError
└── ForgedFrameError       a message is not from the channel's publisher
```
"""

from ledger_core import CheckFailedError, DamagedError, InputError, RefusedError


class ChannelError(InputError):
    """A channel, message or list of subscribers is invalid."""


class MessageTooLargeError(ChannelError):
    """A message is over the size limit; nothing was sent."""


class ChannelRefusedError(RefusedError):
    """Nobody sells the messages, or only above the price limit."""


class ChannelStateError(DamagedError):
    """The saved state of a publisher's channel cannot be read."""


class ForgedFrameError(CheckFailedError):
    """A message is not from the channel's publisher, or was changed on its way."""
