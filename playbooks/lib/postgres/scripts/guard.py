"""Looks for problems that leave a member ready, and relieves one of them: a slow standby."""

import contextlib
import subprocess
import threading

import psycopg2

import server
from cluster import SLOT, Unavailable, say, slot_id
from pace import Pace
from session import call_patroni, connect, query

CHECK_SECONDS = 10  # between two runs of check.sh
SAMPLE_SECONDS = 0.5  # between two samples of the standbys' positions

# With this setting, Patroni prefers a standby that is ahead. It would do so all the time, so it is only set briefly.
LAG = "maximum_lag_on_syncnode"
CONFIRMED = "replay_lsn" if server.SETTINGS.get("synchronous_commit") == "remote_apply" else "flush_lsn"


class Guard:
    """Belongs to one Watch. It has its own connection, because the watch's waits for commits."""

    def __init__(self, watch):
        self.synchronous = None  # on the primary, the id of the synchronous standby
        self._watch = watch
        self._pace = Pace()
        self._slow = None  # the id of the synchronous standby, while it is slow
        self._is_swapping = None  # whether Patroni has the setting LAG, which an earlier primary may have left
        self._check_output = b""
        for target in self._check, self._relieve:
            threading.Thread(target=target, daemon=True).start()

    def warning(self):
        """Returns the body with which a liveness check tells `orch doctor` about a problem. It may be empty."""
        if slow := self._slow:
            return (f"orch-warning: commits wait for the synchronous standby {slow}, which is slow\n"
                    "check the disk, the load and the network of its node\n").encode()
        return self._check_output

    def _check(self):
        while not self._watch.stopped.wait(CHECK_SECONDS):
            with contextlib.suppress(OSError):
                command = ["sh", server.HERE + "/check.sh", slot_id(SLOT)]
                self._check_output = subprocess.run(command, capture_output=True).stdout

    def _relieve(self):
        while not self._watch.stopped.wait(SAMPLE_SECONDS):
            try:
                with contextlib.closing(connect()) as connection:
                    while not self._watch.stopped.wait(SAMPLE_SECONDS):
                        self._swap_slow_standby(connection)
            except (psycopg2.Error, OSError):  # the watch reports a server that isn't available
                self.synchronous = self._slow = None

    def _swap_slow_standby(self, connection):
        if not self._watch.is_primary:
            return
        # Subtracting '0/0' turns an LSN into a number. A member's name ends with its slot.
        position, standbys, name = query(connection, f"""SELECT pg_current_wal_flush_lsn() - '0/0',
            json_object_agg(application_name, {CONFIRMED} - '0/0'),
            min(application_name) FILTER (WHERE sync_state = 'sync') FROM pg_stat_replication
            WHERE application_name ~ '^member[123]$' AND state = 'streaming' AND {CONFIRMED} IS NOT NULL""")
        self.synchronous = name and slot_id(name[-1])
        self._slow = self._pace.slow_standby(position, standbys or {}, name) and self.synchronous
        if self._slow:
            say(f"The synchronous standby {self._slow} is slow, so the other one takes its place.", "pace")
        if self._is_swapping != bool(self._slow):
            with contextlib.suppress(Unavailable):
                if call_patroni("/config", {LAG: 1 if self._slow else None}, method="PATCH") == 200:
                    self._is_swapping = bool(self._slow)
