"""A feeder's settings with all that is required."""

WHOLE = {
    "name": "street",
    "network": "pilot",
    "key_file": "feeder.hex",
    "ledger": {"endpoint": "tcp://127.0.0.1:1", "node_key": "00" * 32},
    "limit_w": 160_000,
    "sites": {"north": {"key": "00" * 32, "minimum_w": 10_000}},
    "pricing": {"price": 20_000},
}
