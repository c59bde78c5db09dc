"""The configuration of PostgreSQL and Patroni, and what is done to the data while neither runs."""

import contextlib
import glob
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile

import files
import volume
from cluster import ETCD_PORT, PATRONI_PORT, SLOT, SLOTS, etcd_host, member_host

ADMIN = "orch_patroni"  # the role for Patroni, replication and checks, so that the user's password can change
NAME = f"member{SLOT}"
HERE = os.path.dirname(__file__)
INSTALLED = volume.installed_version()
SOCKETS = "/var/run/postgresql"
USER, DATABASE = os.environ["POSTGRES_USER"], os.environ["POSTGRES_DB"]
SECRET_NAME = os.path.basename(os.environ["ORCH_PG_PASSWORD_FILE"])
SETTINGS = json.loads(os.environ["ORCH_PG_SETTINGS"])
OPTIONS = [word for name, value in SETTINGS.items() for word in ("-c", f"{name}={value}")]

# A standby can't have less of these settings than its primary. The values are their names in pg_controldata's output.
LIMITS = {
    "max_connections": "max_connections", "max_locks_per_transaction": "max_locks_per_xact",
    "max_prepared_transactions": "max_prepared_xacts", "max_wal_senders": "max_wal_senders",
    "max_worker_processes": "max_worker_processes",
}
DEFAULT_LIMITS = {  # Patroni's
    "max_connections": 100, "max_locks_per_transaction": 64, "max_prepared_transactions": 0, "max_wal_senders": 10,
    "max_worker_processes": 8,
}
# Patroni only takes these settings from etcd.
SHARED = [*LIMITS, "max_replication_slots", "track_commit_timestamp", "wal_keep_size", "wal_level"]
DEFAULTS = {
    "max_slot_wal_keep_size": "2GB",  # a member that is away must not fill the primary's disk
    "wal_receiver_timeout": "10s",
    "wal_retrieve_retry_interval": "500ms",
    "wal_sender_timeout": "5s",  # commits wait this long for a synchronous standby that is gone
}

# Without a standby, Patroni sets synchronous_standby_names to *, so that any client of replication confirms commits:
# https://github.com/patroni/patroni/issues/789. This runs Patroni with a name instead that no client has. It isn't a
# file, because Python would load that again for each start of PostgreSQL, when the scripts may have changed.
# It also lets Patroni make room when it is refused: all its connections go through its patroni/psycopg.py.
PATRONI = f"""
import sys
sys.path.append({HERE!r})
import psycopg2, room
psycopg2.connect = room.connect_making_room
from patroni.__main__ import main
from patroni.postgresql.config import ConfigWriter
write = ConfigWriter.write_param
ConfigWriter.write_param = lambda self, name, value: write(
    self, name, "orch_no_standby" if (name, value) == ("synchronous_standby_names", "*") else value)
main()
"""


def secret(variable):
    with open(os.environ[variable]) as file:
        return file.read().rstrip("\n")


def shared_config():
    """Returns Patroni's dynamic configuration."""
    return {
        "ttl": 20, "loop_wait": 1, "retry_timeout": 5,
        "synchronous_mode": True, "synchronous_mode_strict": True, "failsafe_mode": True,
        # The synchronous standby has every commit, however much it lacks of a bulk load that hasn't committed.
        "maximum_lag_on_failover": 1 << 60,
        # It also takes over rather than wait for the primary's crash recovery, or for its last checkpoint.
        "primary_start_timeout": 10, "primary_stop_timeout": 5,
        "ignore_slots": [{"type": "logical"}],  # Patroni drops the slots that it doesn't know
        "postgresql": {"use_pg_rewind": True, "parameters": {k: v for k, v in SETTINGS.items() if k in SHARED}},
    }


def start_patroni(generation):
    """Starts Patroni. It has no section bootstrap, so it never creates a database."""
    login = {"username": ADMIN, "password": secret("ORCH_PG_PASSWORD_FILE")}
    own = {k: v for k, v in SETTINGS.items() if k not in SHARED}
    config = {
        "scope": generation,
        "name": NAME,
        # INFO has a line for each second, but also the reason why pg_rewind has failed.
        "log": {"level": "WARNING", "loggers": {"patroni.postgresql.rewind": "INFO"}},
        "restapi": {
            "listen": f"0.0.0.0:{PATRONI_PORT}", "connect_address": f"{member_host(SLOT)}:{PATRONI_PORT}",
            "authentication": login,
        },
        "etcd3": {"hosts": [f"{etcd_host(slot)}:{ETCD_PORT}" for slot in SLOTS]},
        "postgresql": {
            "listen": "0.0.0.0:5432", "connect_address": f"{member_host(SLOT)}:5432",
            "data_dir": volume.DATA, "bin_dir": os.path.dirname(shutil.which("postgres")), "pgpass": "/tmp/pgpass",
            "use_unix_socket": True, "use_unix_socket_repl": True,
            "parameters": DEFAULTS | own | {"unix_socket_directories": SOCKETS},
            "basebackup": [{"checkpoint": "fast"}],
            "remove_data_directory_on_rewind_failure": True,
            "pg_hba": ["local all all trust", "local replication all trust",
                       f"host replication {ADMIN} all scram-sha-256", "host all all all scram-sha-256"],
            "authentication": {"superuser": login, "replication": login},
        },
        "watchdog": {"mode": "off"},
    }
    path = os.environ["PATRONICTL_CONFIG_FILE"]
    with open(path, "w", opener=lambda name, flags: os.open(name, flags, 0o600)) as file:
        json.dump(config, file, ensure_ascii=False)  # JSON is YAML
    env = {k: v for k, v in os.environ.items() if k not in ("PGUSER", "PGDATABASE")}
    return subprocess.Popen([sys.executable, "-B", "-c", PATRONI, path], env=env)


def check_settings():
    """Exits unless PostgreSQL accepts the settings. Patroni would leave out the wrong ones."""
    with tempfile.TemporaryDirectory() as folder:
        for name in "postgresql.conf", "postgresql.auto.conf":
            open(f"{folder}/{name}", "w").close()
        if subprocess.run(["postgres", "-C", "port", "-D", folder, *OPTIONS], stdout=subprocess.DEVNULL).returncode:
            sys.exit("PostgreSQL refuses the settings: correct them in postgres().")


def check_version(version):
    if version != INSTALLED:
        sys.exit(f"The data is from PostgreSQL {version}, which version {INSTALLED} can't read. Deploy "
                 f"version = {version} again, or restore a backup with `orch volume restore`.")


def _identifier(text):
    return '"' + text.replace('"', '""') + '"'


def _literal(text):
    return "E'" + text.replace("\\", "\\\\").replace("'", "''").replace("\n", "\\n") + "'"


def password_statements():
    """Returns the SQL that gives both roles the passwords that this task has."""
    return "".join(f"ALTER ROLE {_identifier(role)} PASSWORD {_literal(secret(variable))};"
                   for role, variable in ((USER, "POSTGRES_PASSWORD_FILE"), (ADMIN, "ORCH_PG_PASSWORD_FILE")))


# No password may reach the log, and no setting of the user's may hold up the library's own statements.
SESSION = ["-c", "log_statement=none", "-c", "log_min_error_statement=panic", "-c", "log_min_duration_statement=-1",
           "-c", "default_transaction_read_only=off", "-c", "statement_timeout=0", "-c", "synchronous_commit=local"]


def _run_single_user(data, *statements):
    command = ["postgres", "--single", "-D", data, *OPTIONS, *SESSION, "-c", "exit_on_error=on", "template1"]
    if subprocess.run(command, input="\n".join(statements) + "\n", text=True, stdout=subprocess.DEVNULL).returncode:
        sys.exit("PostgreSQL cannot prepare the data; its own message is above.")


def create():
    """Creates a database as the official image does."""
    new = volume.ROOT + "/new"
    if files.exists(new):  # left by an interrupted attempt
        shutil.rmtree(new)
    if files.names("/docker-entrypoint-initdb.d"):
        env = os.environ | {"PGDATA": new}
        env["POSTGRES_INITDB_ARGS"] = "--data-checksums " + env.get("POSTGRES_INITDB_ARGS", "")
        script = '. "$0/private.sh" && start_privately "$@" && stop_privately'
        if subprocess.run(["sh", "-c", script, HERE, *OPTIONS], env=env).returncode:
            sys.exit("The image's entrypoint or a script in /docker-entrypoint-initdb.d has failed; see above.")
    else:
        subprocess.run(["initdb", "-D", new, "--username=" + USER, "--data-checksums", "--auth=trust"], check=True,
                       stdout=subprocess.DEVNULL)
        if DATABASE != "postgres":
            _run_single_user(new, "CREATE DATABASE " + _identifier(DATABASE))
    volume.move(new, volume.DATA)


def set_up_databases():
    """Creates the declared databases and extensions. A failure must not prevent a failover, so check.sh reports it."""
    if os.environ.get("ORCH_PG_DATABASES") or os.environ.get("ORCH_PG_EXTENSIONS"):
        subprocess.run(["sh", HERE + "/setup.sh"])


def adopt():
    """Prepares the data for a primary that Patroni can log in to."""
    check_version(volume.version())
    os.chmod(volume.DATA, 0o700)
    for name in "standby.signal", "postmaster.pid", "patroni.dynamic.json":
        with contextlib.suppress(FileNotFoundError):
            os.remove(f"{volume.DATA}/{name}")
    _run_single_user(
        volume.DATA,
        f"DO $$ BEGIN IF to_regrole('{ADMIN}') IS NULL THEN CREATE ROLE {ADMIN}; END IF; END $$",
        f"ALTER ROLE {ADMIN} LOGIN SUPERUSER REPLICATION PASSWORD {_literal(secret('ORCH_PG_PASSWORD_FILE'))}",
    )


def declared_limit(name):
    """Returns the value that one of LIMITS should have according to the playbook."""
    return int(SETTINGS.get(name, DEFAULT_LIMITS[name]))


def has_lower_limits(running):
    """Reports whether the primary has lowered its limits far enough that a restart of this standby applies them."""
    lines = subprocess.run(["pg_controldata", volume.DATA], env=os.environ | {"LC_ALL": "C"}, capture_output=True,
                           text=True).stdout.splitlines()
    control = dict(line.split(" setting:") for line in lines if " setting:" in line)
    return any(int(control.get(key, running[name])) < running[name] for name, key in LIMITS.items())


def _processes():
    """Returns the titles of PostgreSQL's processes, by their ids: all that work in the data directory."""
    titles = {}
    for folder in glob.glob("/proc/[0-9]*"):
        with contextlib.suppress(OSError):
            if os.readlink(folder + "/cwd") == volume.DATA:
                with open(folder + "/cmdline", errors="replace") as file:
                    titles[int(os.path.basename(folder))] = file.read().rstrip("\0 ")
    return titles


def wanted_segment():
    """Returns the WAL segment that a standby is at, or None if it streams, waits for a query or doesn't run.

    Only the titles of its processes tell, because a standby accepts no connection until its data is consistent. See
    XLogFileRead in PostgreSQL's src/backend/access/transam/xlogrecovery.c.
    """
    titles = "\n".join(_processes().values())
    found = re.search(r"(?m)^postgres: .*startup (?:recovering|waiting for) ([0-9A-F]{24})$", titles)
    return found[1] if found and "walreceiver streaming" not in titles else None


def kill():
    """Kills PostgreSQL."""
    for pid in _processes():
        with contextlib.suppress(OSError):
            os.kill(pid, signal.SIGKILL)
