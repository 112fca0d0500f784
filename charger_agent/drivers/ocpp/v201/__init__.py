"""OCPP 2.0.1 and 2.1: the agent is the central system of stations; an outlet is one EVSE.

`charging_station` contains the requests in both directions, and the driver; `variables` its
settings. `transaction_events` creates transactions from their events. `csms_proxy201` is the
connection to the operator's own back end.
"""
