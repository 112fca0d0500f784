"""Stations with OCPP over JSON, for which the agent is the central system (CSMS).

A charge passes through these modules, from the site's calls to the socket:

- `charger`: the driver of one outlet;
- `transaction_control`: starts, limits and stops its transaction;
- `connector`: what is known about it, and the table of a transaction's phases;
- `connector_meter`: from the station's samples to the billed energy;
- `station`: a station of any version; `v16/charge_point` and `v201/charging_station` have the
  words of each;
- `power_limits`: limits that expire in the station, as `charging_profiles`;
- `payloads`: what the fields and meter values of a message mean;
- `wire`: frames, and calls in both directions.

Before a sale: `options` (the settings), `listener` (the server and its access control),
`handshakes` and `certificate` (TLS), `provisioning` (the set-up after a boot), `learned_quirks`
(how a station differs from others).

Beside it: `card_starts` and `kiosk_link` (cards and cars that the kiosk knows), `takeover` (after a
restart of the agent), `unsold_transactions`, `second_starts`, `csms_proxy` (the operator's own back
end), `staff_calls`, and `release` (giving a station back).
"""
