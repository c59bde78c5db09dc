"""Keeps $1 idle connections while the shell code in $2 runs, and prints how many of them still answer."""

import subprocess
import sys

import psycopg2


def answers(connection, query):
    try:
        with connection.cursor() as cursor:
            cursor.execute(query)
            return cursor.fetchone()[0]
    except psycopg2.Error:
        return False


pool = [psycopg2.connect(host="127.0.0.1") for _ in range(int(sys.argv[1]))]
for member in pool:
    member.autocommit = True
# Only those that have been idle for three seconds may be closed. The test's timeout limits this wait.
while not answers(pool[0], """SELECT max(state_change) < now() - interval '3 s', pg_sleep(0.1)
        FROM pg_stat_activity WHERE state = 'idle'"""):
    pass
subprocess.run(["sh", "-ec", ". ./fixtures.sh\n" + sys.argv[2]], check=True, stdout=sys.stderr)
print(sum(answers(member, "SELECT true") for member in pool))
