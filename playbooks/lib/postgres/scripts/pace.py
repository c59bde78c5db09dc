"""Decides whether the synchronous standby holds up commits that the other one would have confirmed.

Patroni only compares how many bytes the two lack. That is next to nothing while all clients wait for their commits.
"""

import collections

SAMPLES, MAX_LATE = 20, 3  # the standby is slow if it was late more often than that, among so many samples


class Pace:
    def __init__(self):
        self._name = self._position = None
        self._late = collections.deque(maxlen=SAMPLES)

    def slow_standby(self, position, standbys, name):
        """Takes a sample, and returns the name of the synchronous standby if it is slow.

        position is the end of the primary's WAL, standbys has the confirmed position of each that streams, and name is
        the synchronous one. That is late if it lacks what the primary had at the last sample, while the other has it.
        Under a load that neither keeps up with, a change would only leave the database without one that can take over.
        """
        if name != self._name or name not in standbys or len(standbys) < 2:
            self._late.clear()
        elif self._position is not None:
            self._late.append(standbys[name] < self._position <= max(standbys.values()))
        self._name, self._position = name, position
        return name if sum(self._late) > MAX_LATE else None
