"""Converts finished sessions to standard formats: OCPI's CDRs, and APDS' parking sessions.

Nothing here reads files or has side effects. The input is a dialogue's state from an agent's
journal, the output is plain values for JSON.

- `FinishedSession` is the result of one session, read from a dialogue's `DialogueState`;
- `Money` converts base units to a currency, with exact decimals and never with floats;
- `charge_records` writes OCPI 2.3.0 CDRs, credit CDRs included; `parking_session` writes an APDS
  session with segments; `RecordSettings` has the operator's data for both;
- `sales_receipt` makes the receipt for a customer, from the same data of the operator;
- `check_signed_value` checks a meter's own signature, if the library for it is installed.

The formats follow the specifications, but none of their files is included.
"""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
