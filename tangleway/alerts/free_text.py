"""Reads sentences that the catalogue has not worded: a driver's, or those of old recordings.

The result is only shown. No decision depends on it.
"""

import re

_ONLY_A_NAME = re.compile(r"(^|: )\w+ '[^']*'$")


def cause_and_remedy(problem: str) -> tuple[str, str]:
    """Read the one text in which other programs and users' drivers report both.

    >>> cause_and_remedy("gate 'exit': it is offline: check its power")
    ("gate 'exit': it is offline", 'check its power')
    >>> cause_and_remedy("gate 'exit': it is offline")
    ("gate 'exit': it is offline", '')
    """
    cause, _, remedy = problem.rpartition(": ")
    return (cause, remedy) if cause and not _ONLY_A_NAME.search(cause) else (problem, "")


def without_subject(problem: str, about: str) -> str:
    """Return a part's problem without the part's name, which stands before it in every list.

    >>> without_subject("outlet '2' is faulted (hot): have it repaired", "2")
    'faulted (hot): have it repaired'
    >>> without_subject("the meter of outlet '2' does not count", "2")
    'its meter does not count'
    >>> without_subject("gate 'bridge': 'relay' is offline", "gate")
    "'relay' is offline"
    """
    if "'" not in problem and '"' not in problem:
        return problem
    by_name = f"(?:outlet|gate|barrier|lane|bay) {re.escape(repr(about))}"
    only_one = f"{re.escape(about)} '[^']*'"  # A toll gate's barrier is just called `gate`.
    name = f"(?:{by_name}|{only_one})" if about else by_name
    problem = re.sub(rf"the (\w+) of {name}", r"its \1", problem)
    return re.sub(rf"(^|(?<=: )){name}(: | is | )", "", problem)
