"""Replays a site's past charging sessions with other strategies, to compare costs and loads.

- `playing` simulates the cars at a site with limited power, which `charger_agent` distributes;
- `unshared` simulates them without a power limit, so that no car affects another;
- `ways` defines the strategies: charge at once, charge when energy is cheap, or book capacity;
- `own_rules` lets a user's `control` or `sharing` function distribute the power;
- `outlet_names` names the cars for it, and `selling` has the batteries that it may discharge;
- `study` does the work of `tangleway.replay`, whose arguments `tables`, `time_series`,
  `file_options` and `inputs` read, and `checks` warns about;
- `estimates` finds the power of outlets if the table lacks it;
- `balance` computes what each strategy earns for the owner;
- `summary` and `page` present the result on a terminal and as a web page.
"""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
