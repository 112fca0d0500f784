"""What the verbs of `data` do once their options are read: their loops, signals and output."""
