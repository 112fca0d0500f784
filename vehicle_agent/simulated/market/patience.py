"""Computes the pauses between a car's rounds of requests, until its patience is used up.

Two things keep a car asking. The *network* may have lost a message, or a seller may be restarting:
that takes real seconds, whatever the scenario's speed. And the *driver* may wait for a place to
become free: that counts in simulated time, so that a town sells the same at every speed.
"""

from random import Random

from tangleway.runtime import Clock

SEEK_AGAIN_S = 1.0
"""First pause between two rounds of requests; later pauses are longer. [real s]"""

SEEK_AGAIN_MAX_S = 5.0
"""The longest pause between two rounds that the network has spoiled. [real s]"""

SEEK_BUSY_MAX_S = 20.0
"""The longest pause after a round in which most sellers did not answer. They may be overloaded by
the requests of all cars together. If each car asked again soon, they would stay so. [real s]"""

BUSY_GROWTH = 2.0
"""Factor by which the pauses grow after such a round."""

PAUSE_GROWTH = 1.3
"""Factor by which the pauses grow. Each pause is also multiplied by a random factor of at most this
size, so that cars that look for the same place do not ask at the same time."""

ROUNDS_MAX = 20
"""Number of rounds without a clear answer for one need. They take about one and a half minutes, or
eight if no seller answers."""

QUEUE_S = 90.0
"""How long a car without `patience_s` asks while all places are taken. Scenarios set it.
[real s]"""

WAITING_INTERVAL_S = 240.0
"""The longest pause between the rounds of a driver who waits. [simulated s]"""

WAITING_SHARE = 0.2
"""Such a pause is this share of the time waited so far, so a short wait ends soon."""


class Patience:
    """The pauses between the rounds of requests for one need."""

    def __init__(self, clock: Clock, random: Random) -> None:
        self._clock = clock
        self._random = random
        self.began_s = clock.story_s()
        """When the car began to ask. [simulated s]"""
        self.retried_at_s = self.began_s
        """When the latest of its quick rounds after an unclear answer has ended. [simulated s]"""
        self._unclear_rounds = 0
        self._retry_s = SEEK_AGAIN_S

    def pause_s(self, *, is_clear: bool, are_busy: bool, until_s: float) -> float | None:
        """Return the pause after a round without an agreement; None to give up. [real s]

        Args:
            is_clear: Whether the car has the adverts of all sellers, so that only waiting can help.
            are_busy: Whether most sellers did not answer.
            until_s: Until when the driver waits. [simulated s]
        """
        jitter = self._random.uniform(1, PAUSE_GROWTH)
        retry_s = 0.0
        if not is_clear:
            retry_s = self._retry_s * jitter
            if are_busy:
                self._retry_s = min(SEEK_BUSY_MAX_S, self._retry_s * BUSY_GROWTH)
            else:
                self._retry_s = min(SEEK_AGAIN_MAX_S, self._retry_s * PAUSE_GROWTH)
            self._unclear_rounds += 1
            if self._unclear_rounds < ROUNDS_MAX:
                self.retried_at_s = self._clock.story_s()
                return retry_s

        now_s = self._clock.story_s()
        speed = self._clock.speed
        if until_s - now_s < 1:
            return None
        waiting_s = max(SEEK_AGAIN_S * speed, WAITING_SHARE * (now_s - self.began_s))
        waiting_s = min(WAITING_INTERVAL_S, waiting_s) * jitter
        return max(retry_s, min(waiting_s, until_s - now_s) / speed)
