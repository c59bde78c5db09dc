"""Connects to a PostgreSQL whose connections may all be in use. No limit keeps a superuser from taking the reserve."""

import contextlib
import os
import time

from psycopg2 import OperationalError, connect

MAX_ATTEMPTS = 3  # the application may take the room again
EXIT_SECONDS = 0.05  # for the processes of closed connections
with open(os.path.dirname(__file__) + "/make-room.sql") as file:
    MAKE_ROOM = file.read()


def _is_refusal(error):
    """Reports whether the server itself has sent an error. Its language varies, but two spaces follow its severity."""
    return ":  " in str(error)


def _connect_as_sender(*args, **options):
    """Returns a connection for replication. Those can run SQL too, and have a limit of their own."""
    connection = connect(*args, **(options | {"replication": "database"}))
    connection.autocommit = True
    return connection


def connect_briefly(**options):
    """Connects at no client's expense. Close the connection soon, as it may use a sender that a standby needs."""
    try:
        return connect(**options)
    except OperationalError as error:
        if not _is_refusal(error):
            raise
    return _connect_as_sender(**options)


def connect_making_room(*args, **options):
    """Is like psycopg2.connect, but closes a few idle connections if the server refuses this one for lack of room."""
    for _ in range(MAX_ATTEMPTS):
        try:
            return connect(*args, **options)
        except OperationalError as error:
            if not _is_refusal(error) or "replication" in options:
                raise
        with contextlib.closing(_connect_as_sender(*args, **options)) as sender, sender.cursor() as cursor:
            cursor.execute(MAKE_ROOM)
            (closed,) = cursor.fetchone()
        if closed:
            print(f"orch: PostgreSQL has no connection left for Patroni, so {closed} idle ones were closed.",
                  flush=True)
        time.sleep(EXIT_SECONDS)
    return connect(*args, **options)
