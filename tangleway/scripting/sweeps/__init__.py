"""Parameter sweeps.

- `grid` lists the cases, `case` runs one with `playing`, and `results` joins their rows.
- `compared_cases` keeps each case's figures, for the sweep's plot and page.
- `runner` distributes the cases over an executor, or over the local processes of `workers`.
- `module_state` compares the user's modules in a worker with those in the script.
"""
