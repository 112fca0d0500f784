"""The report of a run or a simulation: one page with charts and tables.

- `chronicle` records faults and alarms while a scenario runs. Everything else comes from the data
  that the run leaves behind, so agents need not report anything for it.
- `books` reads the agents' journals, and `collecting` combines them with the ledger's log in a
  `Picture`: plain values that can be sent between processes.
- `axes` and `charts` draw SVG, `plots` and `lanes` choose what to draw, `words` and `transcripts`
  convert values to text, `tables` and `page` write one file that loads nothing else.
"""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
