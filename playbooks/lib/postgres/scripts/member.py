"""Runs one of three members: chooses its data, runs Patroni on it, and answers orch's checks. Patroni elects."""

import contextlib
import json
import os
import secrets
import signal
import subprocess
import sys
import threading
import time

import generation
import server
import versions
import volume
from cluster import (MEMBER_PORT, PEERS, RECORD, SLOT, SLOTS, Etcd, Unavailable, is_etcd_empty, member_state, say,
                     serve, slot_id)
from session import call_patroni
from watch import Watch

STOP_SECONDS = 50  # less than stop_grace
HEAD_START_SECONDS = 15  # of the last primary, when all members start


class Member:
    def __init__(self):
        self.etcd = Etcd([SLOT] + PEERS)
        self.stopping = threading.Event()
        self.patroni = self.watch = self.scope = None  # all are set while Patroni runs
        self.wait_reason = "Waiting for etcd."
        self.head_start_ends = None

    def problem(self):
        """Returns why the member isn't ready, or None."""
        watch = self.watch
        problem = watch.problem() if watch else self.wait_reason
        return volume.FULL if problem and volume.is_full() else problem

    def respond(self, path):
        """Returns whether the check at an HTTP path passes, and the body of the response."""
        watch = self.watch  # the main thread may clear the attribute meanwhile
        problem = self.problem()
        if path == "/ready":
            return not problem, problem
        if path == "/alive":
            if not watch:
                return True, None
            return not watch.failure, watch.guard.warning()
        is_primary = bool(watch and watch.is_primary)
        if path == "/primary":  # Patroni also knows whether it still has the lock
            with contextlib.suppress(Unavailable):
                return is_primary and call_patroni("/primary") == 200, None
            return False, None
        own = {"running": bool(watch), "ready": not problem, "primary": is_primary, "settings": server.SETTINGS,
               "secret": server.SECRET_NAME}
        return path == "/state", volume.state() | own

    def run(self):
        while not self.stopping.is_set():
            if self.patroni and (self.watch.failure or self.patroni.poll() is not None):
                reason = self.watch.failure or "Patroni has exited."
                self.kill()
                sys.exit(reason)
            try:
                self.step()
            except Unavailable as error:
                # A new etcd only forms while no Patroni runs; see join in start_etcd.py.
                if self.patroni and all(map(is_etcd_empty, SLOTS)):
                    self.stop()
                self.wait_reason = f"Waiting, because {error}."
            say(self.problem() or f"Ready as {'the primary' if self.watch.is_primary else 'a standby'}.")
            self.stopping.wait(1 if self.patroni else 0.3)
        self.stop()

    def step(self):
        """Takes one step toward running Patroni on the current generation. See generation.py for the terms."""
        record_text = self.etcd.get(RECORD)
        record = record_text and json.loads(record_text)
        if volume.read("chosen"):  # by choose.py or by pitr
            self.stop()
            volume.return_to_chosen(record)
        own = volume.state()
        if self.patroni:
            if record and record["id"] == own["generation"] == self.scope:
                return
            self.stop()  # the database has other data, or etcd has lost its record
            own = volume.state()
        if record:
            status = self.etcd.get(f"/service/{record['id']}/status")
            sync = self.etcd.get(f"/service/{record['id']}/sync")
            record |= {"status": status, "leader": json.loads(sync or "{}").get("leader")}
        peers = [] if record else [member_state(slot) for slot in PEERS]
        is_known = bool(self.etcd.get(f"/service/{own['generation']}/sync"))
        action, why = generation.decide(SLOT, own, record, peers, is_known)
        self.wait_reason = why.format(slot=slot_id(SLOT)) or self.wait_reason
        say(self.wait_reason)
        if action == generation.CREATE:
            server.create()
        elif action == generation.FOUND:
            self.begin_generation(own, record, record_text)
        elif action == generation.RETURN:
            server.check_version(volume.version())
            self.publish(record_text, own["generation"])
        elif action == generation.FOLLOW:
            volume.follow(record["id"])
        elif action == generation.RUN:
            self.start(record)

    def begin_generation(self, own, record, record_text):
        """Makes this member's data a new generation. If the record has changed meanwhile, the next step decides."""
        is_marked_as_new = not own["generation"] and own["replaces"]
        if not is_marked_as_new:
            volume.forget_generation(record)
        server.adopt()
        new_id = secrets.token_hex(6)
        if self.publish(record_text, new_id):
            volume.write("generation", new_id)

    def publish(self, old, new_id):
        """Replaces etcd's record if it still has the text old, and reports whether it did."""
        return self.etcd.swap(RECORD, old, json.dumps({"id": new_id, "origin": SLOT, "version": volume.version()}))

    def start(self, record):
        """Starts Patroni, unless the member has to wait. The next step then tries again."""
        server.check_version(record["version"])
        volume.prepare()
        keys = f"/service/{record['id']}/"
        if not volume.has_data() and self.etcd.get(keys + "leader") in (None, server.NAME):
            # If the lock has this member's name, it belongs to a predecessor, and Patroni would release it too early.
            self.wait_reason = ("This member has no data, and waits for a primary to copy. If no member has any, "
                                "restore a backup with `orch volume restore`.")
            return
        if self.yields_to(record["leader"]) and not self.etcd.get(keys + "leader"):
            self.wait_reason = "Waiting for the last primary, which may have logical replication slots."
            return
        check_secret()
        if not volume.has_data():
            volume.remove_incomplete()  # the clone may need its room
        if not self.update_shared_config(keys + "config"):
            return
        self.scope = record["id"]
        self.watch = Watch()
        self.patroni = server.start_patroni(self.scope)

    def update_shared_config(self, key):
        """Writes this member's settings to etcd. Returns false if another member has changed them meanwhile.

        The member that starts last has the current version of the playbook, after an update or a rollback.
        """
        old = self.etcd.get(key)
        config = json.loads(old or "{}")
        wanted = config | server.shared_config()
        if wanted == config:
            return True
        return self.etcd.swap(key, old, json.dumps(wanted))

    def yields_to(self, leader):
        """Reports whether the last primary still has its head start. A failover would lose its logical slots."""
        if not self.head_start_ends:
            self.head_start_ends = time.monotonic() + HEAD_START_SECONDS
        if server.SETTINGS.get("wal_level") != "logical" or leader in (None, server.NAME):
            return False
        return time.monotonic() < self.head_start_ends

    def stop(self):
        """Stops Patroni, which stops PostgreSQL and then hands over."""
        if not self.patroni:
            return
        self.watch.stopped.set()
        self.patroni.terminate()
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.patroni.wait(STOP_SECONDS)
        self.kill()

    def kill(self):
        """Kills what is left. Nothing can commit here after that, so the others needn't wait for the lock to expire."""
        was_clean = self.patroni.poll() == 0
        self.watch.stopped.set()
        self.patroni.kill()
        self.patroni.wait()
        server.kill()
        if not was_clean:
            with contextlib.suppress(Unavailable):
                self.etcd.swap(f"/service/{self.scope}/leader", server.NAME, None)
        self.patroni = self.watch = self.scope = None


def check_secret():
    """Exits if this member couldn't log in to the primary."""
    for peer in filter(None, map(member_state, PEERS)):
        if peer["primary"] and peer.get("secret", server.SECRET_NAME) != server.SECRET_NAME:
            sys.exit(f"The primary has the replication_secret {peer['secret']}, but this version has "
                     f"{server.SECRET_NAME}. All members must change it at once: run `orch stack stop`, deploy or "
                     "roll back, and run `orch stack start`.")


def load():
    """Runs a plain server, into which orch loads a dump."""
    serve(MEMBER_PORT, lambda _: (subprocess.run(["pg_isready", "-q", "-h", "127.0.0.1"]).returncode == 0, None))
    postgres = subprocess.Popen(["sh", server.HERE + "/single.sh", *server.OPTIONS])
    signal.signal(signal.SIGINT, lambda *_: postgres.send_signal(signal.SIGINT))
    sys.exit(postgres.wait())


def main():
    if os.environ["ORCH_PG_ETCD"] == "127.0.0.1":  # in a loader, every service has this address
        load()
    if SLOT not in SLOTS:
        sys.exit("The database has exactly three members: scale the service back to 3.")
    versions.check([])
    server.check_settings()
    if volume.has_data() and not volume.read("generation"):
        server.check_version(volume.version())
    if volume.read("member") != str(SLOT):
        volume.write("member", SLOT)
    member = Member()
    signal.signal(signal.SIGINT, lambda *_: member.stopping.set())
    signal.signal(signal.SIGTERM, lambda *_: member.stopping.set())
    serve(MEMBER_PORT, member.respond)
    member.run()


if __name__ == "__main__":
    try:
        main()
    except (OSError, subprocess.CalledProcessError, SystemExit) as error:
        is_clean_exit = isinstance(error, SystemExit) and not error.code
        if not is_clean_exit and volume.is_full():
            sys.exit(f"{error}\n{volume.FULL}")  # orch shows the last line
        raise
