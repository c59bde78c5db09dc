"""Backups of PostgreSQL and Redis, and strategies for databases and their schemas.

    load("@orch//database.star", "postgres_check", "postgres_dump")
    check = postgres_check("postgres:17", query = "SELECT count(*) FROM orders", database = "shop")
    data = volume("data", backup = backup("offsite", consistency = postgres_dump(), verify = check))

The jobs of strategies are given by name, and declared with on_demand = True:

    load("@orch//database.star", "expand_contract")
    expand = job("expand", image = "shop:2", command = ["migrate", "expand"], on_demand = True)
    contract = job("contract", image = "shop:2", command = ["migrate", "contract"], on_demand = True)
    web = service("web", image = "shop:2", update = rollout(
        strategy = expand_contract,
        params = {"expand": "expand", "contract": "contract"},
    ))
"""

def _replace(r, slots, parallelism, order, monitor):
    """Replaces slots batch by batch, and returns the reason if that fails."""
    for batch in r.batches(parallelism, slots = slots):
        done = r.replace(batch, order = order)
        done = r.wait_healthy(batch, min_healthy = monitor) if done.ok else done
        if not done.ok:
            return done.reason
    return None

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
    """Migrates a schema while both versions run: expand, update, check, contract.

    Until the last job starts, any failure returns to the old version, which works with
    the expanded schema. From then on a failure pauses the rollout. If another service of
    the release fails later, this one is rolled back with it: let it depend on the others,
    or use stack(on_failure = "pause").

    Args:
      r: the rollout; see `orch doc r`.
      expand: job that adds what the new version needs, and takes nothing from the old one.
      contract: job that removes what only the old version needed.
      verify: job that fails unless the data is ready for that.
      bake: how long all tasks must stay healthy before that.
      promote: wait for an operator's `orch rollout promote` before that.
      parallelism: number of tasks replaced at the same time, 2 or "25%".
      order: "start-first" or "stop-first"; None means that of rollout().
      monitor: how long a new task must stay healthy before the next batch.
    """
    done = r.run(expand)
    if not done.ok:
        return r.fail("rollback", done.reason)
    failure = _replace(r, r.slots(), parallelism, order, monitor)
    if failure:
        return r.fail("rollback", failure)
    done = r.wait_healthy(r.slots(), min_healthy = bake)
    done = r.run(verify) if done.ok and verify else done
    done = r.wait_signal("promote") if done.ok and promote else done
    if not done.ok:
        return r.fail("rollback", done.reason)
    done = r.run(contract)
    return r.succeed() if done.ok else r.fail("pause", done.reason)

def primary_last(r, switchover, switchback, primary = 1, order = None, monitor = "30s"):
    """Replaces the replicas of a database one by one, and its primary last.

    The primary's slot stays the same from release to release: its role moves to a replica
    while it is replaced, and back. The engine doesn't know roles, so jobs move them, for
    instance with patronictl. A failure of a replica returns to the old version; from the
    switchover on, a failure pauses the rollout, as a rollback would replace the new
    primary without a switchover.

    Args:
      r: the rollout; see `orch doc r`.
      switchover: job that makes any other task the primary.
      switchback: job that makes the task of the primary's slot the primary again, and does
        nothing if it is. It runs at the start, too, as a failure may have moved the role.
      primary: the primary's slot: 1 is that of db.1.
      order: "start-first" or "stop-first"; None means that of rollout().
      monitor: how long a new task must stay healthy before the next one.
    """
    slot = "%s.%s" % (r.service, primary)
    if slot not in r.slots():
        return r.fail("rollback", "there is no slot %s to be the primary" % slot)
    done = r.run(switchback)
    failure = _replace(r, [s for s in r.slots() if s != slot], 1, order, monitor) if done.ok else done.reason
    if failure:
        return r.fail("rollback", failure)
    done = r.run(switchover)
    failure = _replace(r, [slot], 1, order, monitor) if done.ok else done.reason
    if failure:
        return r.fail("pause", failure)
    done = r.run(switchback)
    return r.succeed() if done.ok else r.fail("pause", done.reason)

# The scripts below get their parameters as arguments, so no text of a playbook becomes code of the shell.

def _sh(script, *args):
    return ["sh", "-c", script, "sh"] + list(args)

def _check_job(name, image, command, settings):
    where = {"image": image, "entrypoint": command} if image else {"runtime": "process", "command": command}
    return job(name, **dict(dict(where, on_demand = True, timeout = "1h"), **settings))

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
    Its load stops at the first error. The task needs sh, pg_dumpall and psql. A password is
    read from its PGPASSWORD, POSTGRES_PASSWORD or POSTGRES_PASSWORD_FILE. A dump has no
    configuration files, so changes to postgresql.conf in the volume aren't restored.

    Dumps and loads wait for the init scripts of the official image. A load replaces the
    databases and roles that those have created.

    Args:
      user: a superuser that also exists in a new database. None means the task's PGUSER,
        POSTGRES_USER or POSTGRES_USER_FILE, or else "postgres".
      host: the folder of the server's socket, or "127.0.0.1". None means the default of psql.
      port: the server's port. None means the default of psql.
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

def _sql_text(text):
    """Returns text as a constant of SQL, on one line."""
    return "E'%s'" % text.replace("\\", "\\\\").replace("'", "''").replace("\n", "\\n")

def postgres_check(image, query, database = "postgres", name = "check-postgres", **settings):
    """Returns a job for `verify` that starts PostgreSQL on a restored backup and runs a query.

    The job fails unless the first value that the query returns shows data: it fails for no
    row, NULL, 0, false and an empty text. It works with any `consistency`.

    Args:
      image: that of the service; None runs this host's PostgreSQL as a process.
      query: such as "SELECT count(*) FROM orders".
      database: in which the query runs.
      name: of the job.
      **settings: further parameters of job(). Its timeout is 1h. In an image, its user is
        "postgres"; it must be the one that owns the data.
    """
    block = ("DECLARE result text; BEGIN EXECUTE %s INTO result; " % _sql_text(query) +
             "IF coalesce(result, '') IN ('', '0', 'f', 'false') THEN " +
             "RAISE 'the query found no data: it returned %', coalesce(result, 'nothing'); END IF; END")
    command = _sh(_POSTGRES_CHECK, database, "DO " + _sql_text(block))
    return _check_job(name, image, command, dict({"user": "postgres"} if image else {}, **settings))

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
    """Returns a command for `before` that has Redis write all its data to the volume.

    Redis needs no dump: its files are consistent at any moment, so the default `consistency`
    suits it. But without this command, they may be an hour old. The task needs sh and redis-cli.

        data = volume("data", backup = backup("offsite", before = redis_save(), verify = redis_check("redis:8")))

    Args:
      port: the server's port.
      password_env: name of the task's variable that has the password, unless that is REDISCLI_AUTH.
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
      image: that of the service; None runs this host's Redis as a process.
      query: a command, such as ["EXISTS", "orders"]. The job fails if it returns an error, nil, 0
        or something empty. Without one, it fails if there are no keys.
      file: the path of the RDB file in the volume.
      name: of the job.
      **settings: further parameters of job(). Its timeout is 1h.
    """
    if type(query) != "list":
        fail('redis_check: query is a list of words, such as ["EXISTS", "orders"]')
    folder, _, base = file.rpartition("/")
    return _check_job(name, image, _sh(_REDIS_CHECK, folder, base, *query), settings)
