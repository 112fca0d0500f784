"""How late cars, chargers and their meters may be. Waits and timeouts are derived from these."""

CAR_FOLLOWS_S = 5.0
"""How long a car may take to follow a new current (IEC 61851). [s]"""

USUAL_LIMIT_DELAY_S = 10.0
"""How long an ordinary charger may take to pass a limit on to its car. [s]"""

LIMIT_DELAY_MAX_S = 45.0
"""How long the slowest healthy charger takes for that. [s]"""

VALUE_LAG_MAX_S = 30.0
"""How old a healthy meter's value may be when it is read. [s]"""

VALUE_INTERVAL_MAX_S = 60.0
"""The longest interval between two values of a healthy meter. [s]"""

TRANSPORT_S = 5.0
"""How long a value may take from its device to the site. [s]"""

USUAL_EFFECT_S = USUAL_LIMIT_DELAY_S + CAR_FOLLOWS_S
"""How long it usually takes until the power follows a limit. [s]"""

EFFECT_SHOWN_MAX_S = LIMIT_DELAY_MAX_S + CAR_FOLLOWS_S + VALUE_LAG_MAX_S
"""From this long after a limit, each new value of a healthy charger shows its effect. [s]"""

VALUE_AGE_S = VALUE_INTERVAL_MAX_S + VALUE_LAG_MAX_S
"""How old a healthy meter's latest value may be. [s]"""

NEXT_VALUE_S = VALUE_INTERVAL_MAX_S + TRANSPORT_S
"""How long to wait for a healthy meter's next value. [s]"""

TWO_VALUES_S = VALUE_AGE_S + VALUE_INTERVAL_MAX_S
"""How long it may take until two values of a healthy meter have shown a change. [s]"""
