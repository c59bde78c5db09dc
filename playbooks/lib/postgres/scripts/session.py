"""How a member talks to its own PostgreSQL and Patroni."""

import base64

import room
import server
from cluster import PATRONI_PORT, request


def connect():
    """Returns a connection that the member keeps. It is rarely opened, so it may close idle ones to get in."""
    return _log_in(room.connect_making_room)


def connect_briefly(**where):
    """Returns a connection for a check or a chore. Those recur, so they must not close the connections of clients."""
    return _log_in(room.connect_briefly, application_name="orch", **where)


def _log_in(connector, host=server.SOCKETS, **more):
    connection = connector(host=host, user=server.ADMIN, dbname="postgres", connect_timeout=3,
                           options=" ".join(server.SESSION), **more)
    connection.autocommit = True
    return connection


def query(connection, text, *args):
    """Returns the first row, or None."""
    with connection.cursor() as cursor:
        cursor.execute(text, args or None)
        return cursor.fetchone() if cursor.description else None


def call_patroni(path, body=None, timeout=3, method="POST"):
    login = base64.b64encode(f"{server.ADMIN}:{server.secret('ORCH_PG_PASSWORD_FILE')}".encode()).decode()
    return request("127.0.0.1", PATRONI_PORT, path, body, {"Authorization": "Basic " + login}, timeout, method)[0]
