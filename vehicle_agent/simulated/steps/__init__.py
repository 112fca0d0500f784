"""One class for each kind of step: `drive`, `charge`, `park`, `buy` and `leave`.

Each charge or stay is a `Visit`: the car makes an agreement (a `BuyerSession`), drives to the
seller, starts the session and waits for its end. If that gives it too little, it buys the rest from
another seller, as often as `market.attempts` allows. The `ProgressStore` saves the visit, so a step
continues after a restart.
"""
