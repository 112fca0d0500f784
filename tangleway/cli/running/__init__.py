"""Sets up and runs the sellers, cars and ledgers that commands start."""
