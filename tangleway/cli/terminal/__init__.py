"""What commands print and ask: lines, tables, progress and reports."""
