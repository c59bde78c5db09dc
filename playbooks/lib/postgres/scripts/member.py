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
        self.waiting = "Waiting for etcd."
        self.patient_until = None

    def problem(self):
        """Returns why the member isn't ready, or None."""
        watch = self.watch
        problem = watch.problem() if watch else self.waiting
        return volume.FULL if problem and volume.is_full() else problem

    def respond(self, path):
        watch, problem = self.watch, self.problem()
        if path == "/ready":
            return not problem, problem
        if path == "/alive":
            return not (watch and watch.failure), watch and watch.guard.warning()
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
                if self.patroni and all(map(is_etcd_empty, SLOTS)):
                    self.stop()
                self.waiting = f"Waiting, because {error}."
            say(self.problem() or f"Ready as {'the primary' if self.watch.is_primary else 'a standby'}.")
            self.stopping.wait(1 if self.patroni else 0.3)
        self.stop()

    def step(self):
        text = self.etcd.get(RECORD)
        record = text and json.loads(text)
        if volume.read("chosen"):
            self.stop()
            volume.return_to_chosen(record)
        own = volume.state()
        if self.patroni:
            if record and record["id"] == own["generation"] == self.scope:
                return
            self.stop()
            own = volume.state()
        if record:
            status, sync = (self.etcd.get(f"/service/{record['id']}/{key}") for key in ("status", "sync"))
            record |= {"status": status, "leader": json.loads(sync or "{}").get("leader")}
        peers = [] if record else [member_state(slot) for slot in PEERS]
        is_known = bool(self.etcd.get(f"/service/{own['generation']}/sync"))
        action, why = generation.decide(SLOT, own, record, peers, is_known)
        self.waiting = why.format(slot=slot_id(SLOT)) or self.waiting
        say(self.waiting)
        if action == generation.CREATE:
            server.create()
        elif action == generation.FOUND:
            if own["generation"] or not own["replaces"]:
                volume.forget_generation(record)
            server.adopt()
            if self.publish(text, new := secrets.token_hex(6)):
                volume.write("generation", new)
        elif action == generation.RETURN:
            server.check_version(volume.version())
            self.publish(text, own["generation"])
        elif action == generation.FOLLOW:
            volume.follow(record["id"])
        elif action == generation.RUN:
            self.start(record)

    def publish(self, old, new_id):
        return self.etcd.swap(RECORD, old, json.dumps({"id": new_id, "origin": SLOT, "version": volume.version()}))

    def start(self, record):
        server.check_version(record["version"])
        volume.prepare()
        keys = f"/service/{record['id']}/"
        if not volume.has_data() and self.etcd.get(keys + "leader") in (None, server.NAME):
            # If the lock has this member's name, it belongs to a predecessor, and Patroni would release it too early.
            self.waiting = ("This member has no data, and waits for a primary to copy. If no member has any, restore "
                            "a backup with `orch volume restore`.")
            return
        if self.yields_to(record["leader"]) and not self.etcd.get(keys + "leader"):
            self.waiting = "Waiting for the last primary, which may have logical replication slots."
            return
        check_secret()
        if not volume.has_data():
            volume.remove_incomplete()  # the clone may need its room
        # The member that starts last has the current version of the playbook, after an update or a rollback.
        old = self.etcd.get(keys + "config")
        config = json.loads(old or "{}")
        if config | server.shared_config() != config:
            if not self.etcd.swap(keys + "config", old, json.dumps(config | server.shared_config())):
                return
        self.scope, self.watch = record["id"], Watch()
        self.patroni = server.start_patroni(self.scope)

    def yields_to(self, leader):
        """Reports whether the last primary still has its head start. A failover would lose its logical slots."""
        self.patient_until = self.patient_until or time.monotonic() + HEAD_START_SECONDS
        return (server.SETTINGS.get("wal_level") == "logical" and leader not in (None, server.NAME) and
                time.monotonic() < self.patient_until)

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
        if getattr(error, "code", True) and volume.is_full():
            sys.exit(f"{error}\n{volume.FULL}")  # orch shows the last line
        raise
