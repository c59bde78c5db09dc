"""Watches a running PostgreSQL, and does the chores that Patroni leaves to an operator."""

import contextlib
import os
import threading
import time

import psycopg2

import server
import volume
from cluster import PATRONI_PORT, PEERS, SLOT, Unavailable, ask, member_host, member_state, say
from guard import Guard
from session import call_patroni, connect, connect_briefly, query

PRIMARY_SECONDS = 3  # how long a successful check of a primary counts; the checks are a second apart
STANDBY_SECONDS = 5  # the same for a standby
MAX_FAILED_STARTS = 3  # in a row, after which Patroni isn't expected to repair anything
MAX_LAG = 16 << 20  # bytes that a standby may be behind when it becomes ready
MAX_TIMEOUTS = 4  # in a row, of 3 seconds each, after which a process counts as hung
CHORE_SECONDS = 10


def _is_own_turn():
    """Reports whether this standby may restart. Commits need one of the two, so the slots take turns by the clock."""
    turn = int(time.time() / CHORE_SECONDS / 2)  # each lasts for two rounds of chores
    return turn % 3 + 1 == SLOT


class Watch:
    """Belongs to one run of Patroni. Each check has a thread, because it blocks while its subject hangs."""

    def __init__(self):
        self.stopped = threading.Event()
        self.failure = None  # why the member has to exit
        self.is_primary = False  # and has its password
        self._problem = "PostgreSQL is starting."
        self._checked_at = time.monotonic()
        self._connection = None
        self._has_caught_up = False
        self._segment = None  # that a standby wanted during the last chores
        self.guard = Guard(self)
        for args in ("Patroni", self._is_patroni_hung), ("PostgreSQL", self._is_postgres_hung):
            threading.Thread(target=self._watch_hangs, args=args, daemon=True).start()
        for target in self._watch_start, self._watch_service, self._do_chores:
            threading.Thread(target=target, daemon=True).start()

    def problem(self):
        """Returns why the member isn't ready, or None."""
        age = time.monotonic() - self._checked_at
        if self.is_primary and age > PRIMARY_SECONDS:
            if standby := self.guard.synchronous:
                return f"Commits don't complete: the synchronous standby {standby} is behind, or PostgreSQL hangs."
            return "Commits don't complete: the standbys are gone or behind, or PostgreSQL hangs."
        return "PostgreSQL doesn't respond." if age > STANDBY_SECONDS else self._problem

    def _watch_start(self):
        """Gives up on a PostgreSQL that exits whenever it starts. Patroni would try for ever."""
        state = None
        failed_starts = 0
        while not self._connection and not self.stopped.wait(0.25):
            before = state
            response = ask("127.0.0.1", PATRONI_PORT, "/patroni") or {}
            state = response.get("state", before)
            if before == "starting" and state == "start failed":
                failed_starts += 1
            if failed_starts >= MAX_FAILED_STARTS:
                self.failure = ("PostgreSQL doesn't start; its own message is above. If you have changed settings in "
                                "postgres(), correct them.")
                return

    def _watch_hangs(self, name, is_hung):
        count = 0  # not a time, as the whole container may have been frozen
        while not self.stopped.wait(0 if count else 2):
            count = count + 1 if is_hung() else 0
            if count >= MAX_TIMEOUTS:
                self.failure = name + " hangs."
                return

    def _is_patroni_hung(self):
        try:
            if call_patroni("/liveness") == 200:
                return False
            return not self.stopped.wait(3)  # so that a quick failure takes as long as a timeout
        except Unavailable as error:  # it doesn't listen while it waits for etcd
            return isinstance(error.__cause__, TimeoutError)

    def _is_postgres_hung(self):
        try:  # Patroni keeps its connection, so it wouldn't notice that there can be no new one
            connect_briefly().close()
            return False
        except psycopg2.Error as error:
            return "timeout expired" in str(error)

    def _watch_service(self):
        while not self.stopped.wait(0.25 if self._problem else 1):
            try:
                self._connection = self._connection or connect()
                self._problem = self._check()
            except (psycopg2.Error, OSError) as error:
                self._problem = "PostgreSQL isn't available: " + " ".join(str(error).split())
                if not os.path.exists(server.SOCKETS + "/.s.PGSQL.5432"):
                    self._problem = "PostgreSQL doesn't run yet: Patroni is cloning, rewinding or starting it."
                self._connection = None
                self.is_primary = False
                self._has_caught_up = False
            self._checked_at = time.monotonic()

    def _check(self):
        """Returns why the server isn't ready, or None. The first check of a primary also sets it up."""
        is_standby, exists, lag = query(self._connection, """SELECT pg_is_in_recovery(),
            EXISTS (SELECT FROM pg_roles, pg_database WHERE rolname = %s AND datname = %s),
            (SELECT latest_end_lsn - flushed_lsn FROM pg_stat_wal_receiver WHERE status = 'streaming')""",
                                        server.USER, server.DATABASE)
        if not exists:
            return (f"There is no user {server.USER} or no database {server.DATABASE}. They are only created once, so "
                    "change them back in postgres(), or create them.")
        if is_standby:
            # Once a standby has caught up, it stays ready for as long as it streams, however far it falls behind.
            if lag is None:
                self._has_caught_up = False
            elif lag < MAX_LAG:
                self._has_caught_up = True
            return None if self._has_caught_up else "This standby doesn't stream from a primary, or is far behind."
        if not self.is_primary:
            volume.note_primary()
            query(self._connection, server.password_statements())
            server.set_up_databases()
            self.is_primary = True
        # Only a commit that writes something waits for a standby. This one leaves the user's databases alone.
        query(self._connection, f"SET LOCAL synchronous_commit = on; COMMENT ON ROLE {server.ADMIN} IS 'Runs Patroni'")
        return None

    def _do_chores(self):
        while not self.stopped.wait(CHORE_SECONDS):
            try:
                self._clone_if_left_behind()
                if self._problem:
                    continue
                with contextlib.closing(connect_briefly()) as connection:
                    # A slot that has outgrown its limit keeps no WAL ever again. Patroni creates a new one.
                    query(connection, """SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots
                        WHERE slot_name ~ '^member[123]$' AND wal_status = 'lost' AND NOT active""")
                    # A former primary's logical slots would keep WAL, and be out of date if it were promoted again.
                    query(connection, """SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots
                        WHERE slot_type = 'logical' AND NOT active AND pg_is_in_recovery()""")
                    self._restart_if_pending(connection)
                volume.expire()
            except (psycopg2.Error, OSError, Unavailable) as error:
                say(f"Cannot look after this member: {error}", "chores")

    def _restart_if_pending(self, connection):
        """Applies lower limits. A standby starts with its primary's, so the update itself leaves them all pending."""
        columns = ", ".join(f"current_setting('{name}')::int" for name in server.LIMITS)
        running = dict(zip(server.LIMITS, query(connection, "SELECT " + columns)))
        if not any(running[name] > server.declared_limit(name) for name in server.LIMITS):
            return
        if not self.is_primary and not server.has_lower_limits(running):
            query(connection, "CHECKPOINT")  # pg_controldata only shows what has been written
            return
        peers = {slot: member_state(slot) or {} for slot in PEERS}
        if not all(p.get("ready") and p["settings"] == server.SETTINGS for p in peers.values()):
            return
        if self.is_primary or _is_own_turn():
            say("Restarting PostgreSQL to apply lower limits.", "chores")
            connection.close()  # PostgreSQL would wait for it if it is one for replication
            call_patroni("/restart", {"restart_pending": True}, timeout=60)

    def _clone_if_left_behind(self):
        """Replaces the data of a standby that was away for so long that the primary no longer has the WAL for it."""
        before = self._segment
        self._segment = server.wanted_segment()
        if not self._segment or self._segment != before:  # it may still be replaying what it has
            return
        for slot in PEERS:
            peer = member_state(slot) or {}
            if not (peer.get("ready") and peer["primary"] and peer["generation"] == volume.read("generation")):
                continue
            password = server.secret("ORCH_PG_PASSWORD_FILE")
            there = connect_briefly(host=member_host(slot), password=password, tcp_user_timeout=5000)
            with contextlib.closing(there):
                # The first eight digits of a segment's name are its timeline, and the rest is its number.
                (is_gone,) = query(there, """SELECT min(substr(name, 9)) > substr(%s, 9)
                    FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{24}$'""", self._segment)
            if is_gone:
                say("The primary no longer has the WAL that this standby needs, so it is cloned again.", "chores")
                call_patroni("/reinitialize", {"force": True})  # Patroni may still be waiting for the start
