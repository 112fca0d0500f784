"""Benchmarks of this machine, each compared with a reference measured in the same run.

- `report`, `options`: how figures are taken, saved as JSON and printed as a table.
- `rounds`: how a product and its reference take turns, so that noise cancels out.
- `catalogue`: every benchmark by name; `measured()` runs one.
- `machine`, `building_blocks`: processor cores, signature engines, and reference figures.
- `workload`: accounts and signed records for a ledger with a fixed clock; `signatures` and
  `validator` use them.
- `traffic`, `load`, `sites` (using `site_process`): payments signed for a running node, the client
  that sends them, and a node with its validators as processes. `node`, `latency`, `growth`,
  `stored` (audit and restart) and `fairness` use them; `parts` breaks down the node's time.
- `dashboard`: what the dashboard costs while it shows a city, which `crowd` simulates.
- `toll`: scenarios with live processes; `peers`: the same work done by other systems.
- `bars`, `page`, `plots`: the page that compares figures with their targets.
- `crash`: a crash test, not a benchmark.

Machines differ and are noisy: quote the median of at least five runs, and the ratio.
"""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
