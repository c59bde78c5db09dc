"""Backups of PostgreSQL and Redis, and strategies for databases and their schemas.

    load("@orch//database.star", "postgres_check", "postgres_dump")
    check = postgres_check("postgres:17", query = "SELECT count(*) FROM orders", database = "shop")
    data = volume("data", backup = backup("offsite", consistency = postgres_dump(), verify = check))

Declare the jobs that a strategy runs with on_demand = True, and pass their names:

    load("@orch//database.star", "expand_contract")
    expand = job("expand", image = "shop:2", command = ["migrate", "expand"], on_demand = True)
    contract = job("contract", image = "shop:2", command = ["migrate", "contract"], on_demand = True)
    web = service("web", image = "shop:2", update = rollout(
        strategy = expand_contract,
        params = {"expand": "expand", "contract": "contract"},
    ))
"""

def expand_contract(
        r,
        expand,
        contract,
        verify = None,
        bake = "10m",
        promote = False,
        parallelism = 1,
        order = None,
        monitor = "10s"):
    """Migrates a schema while both versions run: expand, update, verify, contract.

    Until the contract job starts, a failure rolls back to the old version, which works with
    the expanded schema. After that, a failure pauses the rollout. If another service in the
    release fails later, this one is rolled back with it. To prevent that, make this service
    depend on the others, or use stack(on_failure = "pause").

    Args:
      r: the rollout; see `orch doc r`.
      expand: the job that adds what the new version needs, without breaking the old one.
      contract: the job that removes what only the old version needed.
      verify: a job that fails unless the data is ready for the contract job.
      bake: how long all new tasks must stay healthy before the verify and contract jobs run.
      promote: whether to wait for `orch rollout promote` before the contract job runs.
      parallelism: how many tasks to replace at a time, such as 2 or "25%".
      order: "start-first" or "stop-first". None uses the order set in rollout().
      monitor: how long each new task must stay healthy before the next batch starts.
    """
    expanded = r.run(expand)
    if not expanded.ok:
        return r.fail("rollback", expanded.reason)
    error = _replace_in_batches(r, r.slots(), parallelism, order, monitor)
    if error:
        return r.fail("rollback", error)
    healthy = r.wait_healthy(r.slots(), min_healthy = bake)
    if not healthy.ok:
        return r.fail("rollback", healthy.reason)
    if verify:
        verified = r.run(verify)
        if not verified.ok:
            return r.fail("rollback", verified.reason)
    if promote:
        promoted = r.wait_signal("promote")
        if not promoted.ok:
            return r.fail("rollback", promoted.reason)
    contracted = r.run(contract)
    if not contracted.ok:
        return r.fail("pause", contracted.reason)
    return r.succeed()

def primary_last(r, switchover, switchback, primary = 1, order = None, monitor = "30s"):
    """Replaces the replicas of a database one by one, and its primary last.

    The primary keeps its slot from release to release. A replica takes over while it is
    being replaced. The engine doesn't know about roles, so your jobs switch them, for example
    with patronictl. If a replica fails, the rollout is rolled back. Once the switchover has
    started, a failure pauses the rollout instead, because a rollback would replace the new
    primary without a switchover.

    Args:
      r: the rollout; see `orch doc r`.
      switchover: the job that promotes any other task to primary.
      switchback: the job that promotes the task in the primary's slot, unless it already is
        the primary. It also runs at the start, in case a failover has moved the role.
      primary: the number of the primary's slot, such as 1 for db.1.
      order: "start-first" or "stop-first". None uses the order set in rollout().
      monitor: how long each new task must stay healthy before the next one is replaced.
    """
    primary_slot = "%s.%s" % (r.service, primary)
    if primary_slot not in r.slots():
        return r.fail("rollback", "there is no slot %s to be the primary" % primary_slot)
    prepared = r.run(switchback)
    if not prepared.ok:
        return r.fail("rollback", prepared.reason)
    replicas = [slot for slot in r.slots() if slot != primary_slot]
    error = _replace_in_batches(r, replicas, 1, order, monitor)
    if error:
        return r.fail("rollback", error)

    switched = r.run(switchover)
    if not switched.ok:
        return r.fail("pause", switched.reason)
    error = _replace_in_batches(r, [primary_slot], 1, order, monitor)
    if error:
        return r.fail("pause", error)
    switched_back = r.run(switchback)
    if not switched_back.ok:
        return r.fail("pause", switched_back.reason)
    return r.succeed()

def _replace_in_batches(r, slots, parallelism, order, monitor):
    """Replaces the tasks in the slots. Returns the reason for the first failure, or None."""
    for batch in r.batches(parallelism, slots = slots):
        replaced = r.replace(batch, order = order)
        if not replaced.ok:
            return replaced.reason
        healthy = r.wait_healthy(batch, min_healthy = monitor)
        if not healthy.ok:
            return healthy.reason
    return None

# The scripts below get their parameters as arguments, so no text from a playbook runs as shell code.

def _sh(script, *args):
    return ["sh", "-c", script, "sh"] + list(args)

def _check_job(name, image, command, settings):
    """Returns an on-demand job that runs a command in an image, or as a process if there is no image."""
    program = {"image": image, "entrypoint": command} if image else {"runtime": "process", "command": command}
    return job(name, **(program | {"on_demand": True, "timeout": "1h"} | settings))

# These three texts are stored in releases and backups, and must never change. Only engines of 0.1.0 have them run as
# they are; later ones recognize them, and send nodes the scripts in engine/dispatch/postgres instead.
_POSTGRES_CLIENT = """set -e
export PGUSER="${1:-${PGUSER:-${POSTGRES_USER:-postgres}}}"
[ -z "$2" ] || export PGHOST="$2"
[ -z "$3" ] || export PGPORT="$3"
[ -z "$POSTGRES_PASSWORD_FILE" ] || [ ! -r "$POSTGRES_PASSWORD_FILE" ] ||
  POSTGRES_PASSWORD=$(cat "$POSTGRES_PASSWORD_FILE")
[ -n "$PGPASSWORD" ] || [ -z "$POSTGRES_PASSWORD" ] || export PGPASSWORD="$POSTGRES_PASSWORD"
"""

_POSTGRES_DUMP = _POSTGRES_CLIENT + "exec pg_dumpall --no-password --clean --if-exists --quote-all-identifiers"

_POSTGRES_LOAD = _POSTGRES_CLIENT + r"""
sql() { psql --no-password --no-psqlrc -qAt -v ON_ERROR_STOP=1 -d postgres "$@"; }
temporary="SELECT count(*) = 2 FROM pg_settings
  WHERE source = 'command line' AND (name = 'port' OR name = 'listen_addresses' AND setting = '')"
tries=0
until said=$(sql -c "$temporary" 2>&1 </dev/null) && { [ -z "$PG_MAJOR" ] || [ "$said" != t ]; }; do
  case $said in *'does not exist'*|*'password'*|*'authentication failed'*|*'not found'*) tries=600;; esac
  tries=$((tries + 1))
  [ $tries -lt 600 ] || { echo "cannot connect to PostgreSQL: $said" >&2; exit 1; }
  sleep 0.5
done
first=$(sql -c 'SELECT rolname FROM pg_roles WHERE oid = 10' </dev/null)
script() {
  while IFS= read -r line; do
    case $line in
    "DROP ROLE IF EXISTS \"$PGUSER\";"|"CREATE ROLE \"$PGUSER\";") continue;;
    "DROP ROLE IF EXISTS \"$first\";"|"CREATE ROLE \"$first\";") continue;;
    esac
    printf '%s\n' "$line"
    case $line in '\connect '*) cat && echo "CHECKPOINT; SELECT 'all is loaded';"; return;; esac
  done
}
said=$(script | sql)
case $said in *'all is loaded') ;; *) echo 'the dump is incomplete' >&2; exit 1;; esac
"""

def postgres_dump(user = None, host = None, port = None):
    """Returns a `consistency` that backs up all databases and roles of PostgreSQL with pg_dumpall.

    A dump needs no pause and no room for a local copy, and a newer major version can load it.
    Loading stops at the first error. The task needs sh, pg_dumpall and psql. The password is
    read from its PGPASSWORD, POSTGRES_PASSWORD or POSTGRES_PASSWORD_FILE. A dump has no
    configuration files, so changes to postgresql.conf in the volume aren't restored.

    Dumps and loads wait for the init scripts of the official image. A load replaces the
    databases and roles that the scripts have created.

    Args:
      user: a superuser that also exists in a new database. None uses the task's PGUSER,
        POSTGRES_USER or POSTGRES_USER_FILE, or else "postgres".
      host: the folder of the server's socket, or "127.0.0.1". None uses psql's default.
      port: the server's port. None uses psql's default.
    """
    args = [user or "", host or "", str(port or "")]
    return dump(_sh(_POSTGRES_DUMP, *args), restore = _sh(_POSTGRES_LOAD, *args))

# Single-user mode recovers from the log as any start does, and needs neither a socket nor a password. The data is at
# the top of the volume, in a folder, or since the official image of version 18 in 18/docker.
_POSTGRES_CHECK = r"""set -e
data=
for d in "$ORCH_BACKUP_DATA" "$ORCH_BACKUP_DATA"/* "$ORCH_BACKUP_DATA"/*/*; do
  [ ! -f "$d/global/pg_control" ] || { [ -n "$data" ] && [ "$d" != "$PGDATA" ]; } || data=$d
done
[ -n "$data" ] || { echo "the backup has no data of PostgreSQL that this job's user may read" >&2; exit 1; }
read -r version <"$data/PG_VERSION"
PATH=/usr/lib/postgresql/$version/bin:$PATH
rm -f "$data/postmaster.pid" "$data/standby.signal"
: >>"$data/postgresql.conf"
printf '%s\n' "$2" | postgres --single -D "$data" -c exit_on_error=on -c log_min_error_statement=panic \
  -c log_min_messages=fatal -c log_error_verbosity=terse -c archive_mode=off "$1" >/dev/null
"""

def _sql_literal(text):
    """Returns text as an SQL string literal on one line."""
    return "E'%s'" % text.replace("\\", "\\\\").replace("'", "''").replace("\n", "\\n")

def postgres_check(image, query, database = "postgres", name = "check-postgres", **settings):
    """Returns a job for `verify` that starts PostgreSQL on a restored backup and runs a query.

    The job fails if the query returns no rows, or if its first value is NULL, 0, false or an
    empty string. It works with any `consistency`.

    Args:
      image: the service's image. None runs the host's PostgreSQL as a process.
      query: an SQL query, such as "SELECT count(*) FROM orders".
      database: the database to query.
      name: the job's name.
      **settings: other arguments for job(). The default timeout is 1h. With an image, the
        default user is "postgres". The user must own the data.
    """
    block = ("DECLARE result text; BEGIN EXECUTE %s INTO result; " % _sql_literal(query) +
             "IF coalesce(result, '') IN ('', '0', 'f', 'false') THEN " +
             "RAISE 'the query found no data: it returned %', coalesce(result, 'nothing'); END IF; END")
    command = _sh(_POSTGRES_CHECK, database, "DO " + _sql_literal(block))
    defaults = {"user": "postgres"} if image else {}
    return _check_job(name, image, command, defaults | settings)

# redis-cli exits with 0 after most errors of the server, so the scripts read its replies. A save that is in progress
# began too early to count.
_REDIS_SAVE = """port=$1
[ -z "$2" ] || export REDISCLI_AUTH="$(printenv "$2")"
cli() { redis-cli -p "$port" "$@" 2>&1; }
while said=$(cli BGSAVE); :; do
  case $said in
  *'saving started'*) break;;
  *'in progress'*|*'child process is active'*) sleep 0.1;;
  *) echo "Redis cannot save: $said" >&2; exit 1;;
  esac
done
while said=$(cli INFO persistence); :; do
  case $said in
  *rdb_bgsave_in_progress:1*) sleep 0.1;;
  *rdb_last_bgsave_status:ok*) exit 0;;
  *) echo 'Redis could not save its data; its log says why' >&2; exit 1;;
  esac
done
"""

def redis_save(port = 6379, password_env = None):
    """Returns a command for `before` that makes Redis write all its data to the volume.

    Redis needs no dump: its files are consistent at any moment, so the default `consistency`
    suits it. But without this command, they may be an hour old. The task needs sh and redis-cli.

        data = volume("data", backup = backup("offsite", before = redis_save(), verify = redis_check("redis:8")))

    Args:
      port: the server's port.
      password_env: the environment variable that holds the password, if it isn't REDISCLI_AUTH.
    """
    return _sh(_REDIS_SAVE, str(port), password_env or "")

# The official image starts the server through its entrypoint, which since version 8 adds its modules. The server
# refuses a damaged file. It only reads an append-only file if it is told to, and then no other.
_REDIS_CHECK = """cd "$ORCH_BACKUP_DATA/$1" || exit
file=$2 aof=no
shift 2
[ ! -e appendonlydir ] && [ ! -e appendonly.aof ] || aof=yes
[ $aof = yes ] || [ -f "$file" ] || { echo "the backup has neither $file nor an append-only file" >&2; exit 1; }
$(command -v docker-entrypoint.sh) redis-server --bind 127.0.0.1 --port 6379 --dir . --dbfilename "$file" \\
  --appendonly $aof --save '' --loglevel warning &
server=$!
until [ "$(redis-cli PING 2>/dev/null)" = PONG ]; do
  kill -0 $server 2>/dev/null || { echo 'Redis cannot start on the data' >&2; exit 1; }
  sleep 0.1
done
if [ $# = 0 ]; then
  case $(redis-cli INFO keyspace) in *keys=*) exit 0;; esac
  echo 'the backup has no keys' >&2; exit 1
fi
said=$(redis-cli --no-raw "$@" 2>&1) || { echo "$said" >&2; exit 1; }
case $said in
''|'""'|'(nil)'|'(integer) 0'|'(empty'*|'(error)'*) echo "the query found no data: it returned $said" >&2; exit 1;;
esac
"""

def redis_check(image, query = [], file = "dump.rdb", name = "check-redis", **settings):
    """Returns a job for `verify` that starts Redis on a restored backup and looks for data.

    It reads the append-only file if the backup has one under its default name.

    Args:
      image: the service's image. None runs the host's Redis as a process.
      query: a command, such as ["EXISTS", "orders"]. The job fails if it returns an error, nil, 0
        or something empty. Without one, it fails if there are no keys.
      file: the path of the RDB file in the volume.
      name: the job's name.
      **settings: other arguments for job(). The default timeout is 1h.
    """
    if type(query) != "list":
        fail('redis_check: query is a list of words, such as ["EXISTS", "orders"]')
    folder, _, base = file.rpartition("/")
    return _check_job(name, image, _sh(_REDIS_CHECK, folder, base, *query), settings)
