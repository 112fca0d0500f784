"""Answers questions of many visitors with few requests to a seller.

Clients that ask the same question at about the same time share one request, even if it fails.
Clients take turns: a client that asks many questions delays only itself. So nobody is refused
because others use the same address.

Questions that nobody can invent, such as the price at a barrier, are asked for `NO_CLIENT`. They
have turns of their own: in a mere lane, they would wait for the slow answers to a flood.
"""

import asyncio
import math
from collections.abc import Callable, Coroutine, Hashable
from typing import Any, Generic, TypeVar

from ledger_core import UnavailableError
from tangleway.basics.limits import KIOSK_KEPT_PRICES, KIOSK_PRICE_QUESTIONS
from tangleway.basics.python_versions import shielded
from tangleway.basics.turns import Turns
from tangleway.kiosk.reasons import Reason
from tangleway.runtime import Clock, end_tasks, monotonic_s

ANSWERS_KEPT_MAX = KIOSK_KEPT_PRICES.most
"""Maximum number of stored answers. Without a limit, questions about invented outlets could fill
the memory."""

ANSWER_S = 60.0
"""Time limit for an answer: longer than a search for the seller and a restart of the node take.
[real s]"""

NO_CLIENT = ""
"""Stands for the client of a question that nobody can invent."""

_QuestionT = TypeVar("_QuestionT", bound=Hashable)
_AnswerT = TypeVar("_AnswerT")


class SharedAnswers(Generic[_QuestionT, _AnswerT]):
    """Answers and errors, each shared by all who ask the same.

    Args:
        clock: Real time.
        kept_s: How long an answer is used again. [real s]
        at_once: Maximum number of questions that are asked at the same time for clients, and as
            many for `NO_CLIENT`.
    """

    def __init__(self, clock: Clock, *, kept_s: float, at_once: int) -> None:
        self._clock = clock
        self._kept_s = kept_s
        self._client_turns = Turns(at_once, room=KIOSK_PRICE_QUESTIONS.most)
        self._own_turns = Turns(at_once, room=KIOSK_PRICE_QUESTIONS.most)
        self._asked: dict[_QuestionT, asyncio.Task[_AnswerT]] = {}
        self._until_s: dict[_QuestionT, float] = {}

    async def get(
        self,
        question: _QuestionT,
        ask: Callable[[], Coroutine[Any, Any, _AnswerT]],
        *,
        client: str = NO_CLIENT,
    ) -> _AnswerT:
        """Return the answer to a question.

        Args:
            ask: Asks it; this is called only if the answer is not known.
            client: The client that asks; `NO_CLIENT` if there are only a few such questions.

        Raises:
            UnavailableError: The answer did not come in time.
            TanglewayError: The error of `ask`.
        """
        asking = self._known_answer(question)
        if asking is None:
            turns = self._own_turns if client == NO_CLIENT else self._client_turns
            async with turns.turn(client):
                asking = self._known_answer(question) or self._start_request(question, ask)
                await asyncio.wait({asking})
        return await shielded(asking)

    def forget(self, question: _QuestionT) -> None:
        """Forget the answer to a question, if there is one, because it may have changed."""
        if question in self._until_s:  # Not while it is still being asked.
            self._drop(question)

    async def aclose(self) -> None:
        """Cancel the open questions."""
        await end_tasks(*self._asked.values())

    def _known_answer(self, question: _QuestionT) -> asyncio.Task[_AnswerT] | None:
        """Return the request for a question, if it is running or was answered a moment ago."""
        if self._until_s.get(question, math.inf) <= monotonic_s(self._clock):
            self._drop(question)
        return self._asked.get(question)

    def _start_request(
        self, question: _QuestionT, ask: Callable[[], Coroutine[Any, Any, _AnswerT]]
    ) -> asyncio.Task[_AnswerT]:
        while len(self._until_s) >= ANSWERS_KEPT_MAX:
            self._drop(next(iter(self._until_s)))
        self._asked[question] = asyncio.create_task(self._ask_with_time_limit(question, ask))
        return self._asked[question]

    def _drop(self, question: _QuestionT) -> None:
        del self._asked[question], self._until_s[question]

    async def _ask_with_time_limit(
        self, question: _QuestionT, ask: Callable[[], Coroutine[Any, Any, _AnswerT]]
    ) -> _AnswerT:
        try:
            async with self._clock.timeout(ANSWER_S):
                return await ask()
        except TimeoutError as error:
            raise UnavailableError(Reason.NO_ANSWER) from error
        finally:
            self._until_s[question] = monotonic_s(self._clock) + self._kept_s
