"""The common base of all agents: clocks, connections, journal, payments and sessions.

An agent is a class that takes its settings and a `Runtime` and has `async run()`. It uses clocks,
sockets and files only through the runtime, so the same agent runs live, in a test, and in a
simulation in one process with virtual time:

- *time*: `Clock` (real and simulated time); `SystemClock`, and `ManualClock` for tests.
- *messages to other agents*: `Transport`, `Listener`, `Connection`; `ZmqTransport` (always CURVE)
  and `MemoryTransport`.
- *discovery*: `Discovery` over a `Link` to a broker; `BrokerLink` (MQTT) and `MemoryLink`. An
  `Advert` describes an agent, `Telemetry` publishes its state (`watch_network` subscribes to it),
  `embedded_broker` is a broker for tests, and `local_broker` one for scenarios and first trials.
- *devices behind a broker*: `client_of`, `stay_connected` and `BrokerOptions`, for
  `tangleway.devices` and fake devices.
- *drivers*: for chargers, gates and sensors: what they get (`DevicePorts`), their capabilities
  (`Capability`) and errors (`DriverError`); `driver_class` finds one by name.
- *any device*: `DeviceCallQueue` makes calls that always end, with an answer or one known error.
- *saved state*: `Journal`; `SqlJournal` and `MemoryJournal`; `read_sessions` for other programs.
- *money*: `LedgerPort` is a node as agents use it, `Wallet` an account with its key, `Proofs`
  checks which payments are final. `ReceiptFolder` and `MemoryReceipts` store the receipt of each
  session. `Runtime.questions` answers with `Found`, `Absent` or `Forgotten`, and `Runtime.debts` is
  the `DebtBook` with everything that the agent must still pay or collect.
- *the site's operator*: `serve_operator_socket` and `ask_agent`, a socket only for the operator;
  `Refunds` of finished sessions.
- *sessions*: `sell` and a `BaseSeller` for sellers (with `SellerSessions`; `Deadlines`,
  `terms_for`, `kept_until_s`, `ServicePlace`, `RecentOffers`, `ServiceTime` for offers and bills);
  `BuyerSessions` and its `BuyerSession`s for buyers.

`open_runtime` connects everything in a live process, `run_agents` is an agent's complete program.
"""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
