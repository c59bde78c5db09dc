"""Runs the command in its arguments, and keeps taking every free connection until that has ended."""

import contextlib
import subprocess
import sys

import psycopg2

leaked = []


def take_all():
    with contextlib.suppress(psycopg2.OperationalError):
        while True:
            leaked.append(psycopg2.connect(host="127.0.0.1"))


take_all()
command = subprocess.Popen(sys.argv[1:])
while command.poll() is None:
    take_all()
sys.exit(command.returncode)
