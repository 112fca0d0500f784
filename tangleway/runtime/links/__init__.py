"""Connections: sockets between agents, the broker, and the operator's socket.

- `Transport`, `Listener`, `Connection`: messages between agents; `ZmqTransport` (always CURVE) and
  `MemoryTransport`.
- `Link`: the connection to the broker; `BrokerLink` (MQTT) and `MemoryLink`. `embedded_broker` is a
  broker for tests.
- `serve_operator_socket` and `ask_agent`: a socket only for the site's operator.
"""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
