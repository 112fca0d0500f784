"""Data channels between machines: signed, encrypted for subscribers, and proved by the ledger.

A channel belongs to a publisher's key. `Publisher` encrypts each message and signs each segment of
messages; `Subscriber` decrypts them and saves the evidence; `Commitments` puts hashes of the
segments on the ledger once a minute; `verify_evidence` checks everything offline. `ReaderFile`
lists the permitted subscribers. All use a `Link` of `tangleway.runtime`, so they work live and in
simulations.
"""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
