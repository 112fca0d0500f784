"""Chooses a seller, and agrees on the price. Start with `Bargaining._ask_in_rounds`.

- Ask: `sellers` finds the sellers for a `request`, and `bargaining` calls them.
- Compare: `estimates` computes each offer's cost and duration, and `policy` scores them.
- Counter and accept: `offer_round` does what `policy` decides, unless there is an `own_strategy`.
- Try again: `retries` after a round without an agreement, `attempts` after a failed delivery.
"""
