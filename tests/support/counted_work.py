"""Counts work instead of timing it, so that a busy machine fails no test."""

import cProfile


def count_calls(work, *arguments, builtins=True, **options):
    """Call a function, and return its result and the number of calls that it has made."""
    with cProfile.Profile(builtins=builtins, subcalls=False) as profile:
        result = work(*arguments, **options)
    return result, sum(each.callcount for each in profile.getstats())
