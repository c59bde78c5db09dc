"""How a member talks to its own PostgreSQL and Patroni."""

import base64

import psycopg2

import server
from cluster import PATRONI_PORT, request


def connect(**where):
    where = {"host": server.SOCKETS} | where
    connection = psycopg2.connect(user=server.ADMIN, dbname="postgres", connect_timeout=3,
                                  options=" ".join(server.SESSION), **where)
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
