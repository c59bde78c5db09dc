# shellcheck shell=sh disable=SC2034
# What the scripts in the archive's task share. The variables come from archive.star.
#
# The volume has a folder for each history, which is WAL without a gap. Times are microseconds since 1970.
#   .usable               says that a history has been complete, so that a verification expects one
#   N/source              the database's system identifier, the time of its last switch by pitr, and its cluster_name
#   N/base-ID/data/       a base backup
#   N/base-ID/time        the earliest time that it can be restored to; without this file, it is incomplete
#   N/last                the time of a commit that the WAL is known to have
#   N/open/               second names of the partial segments, which pg_receivewal may rename during a backup
#   N/wal/                the folder of pg_receivewal
#   N/closed              says since when the history has a successor
#   N/notice              why it has ended, "gap" or "replaced", until an operator has seen that
#   undo                  the server that has the data from before the last restore, its name there, and the time
# Backups read the files in the order of their names, so they have the WAL that `last` promises.
archive=$ORCH_PG_ARCHIVE
run=${TMPDIR:-/tmp}/pitr
pitr="orch exec $ORCH_PG_ARCHIVE_ID pitr"
logs="orch logs $ORCH_PG_ARCHIVE_ID"
export LC_ALL=C TZ=UTC
mkdir -p "$run"

# No password may reach a log, and no setting of the user's may hold up the library's own statements.
export PGOPTIONS="-c log_statement=none -c log_min_error_statement=panic -c log_min_duration_statement=-1 \
-c default_transaction_read_only=off -c statement_timeout=0 -c synchronous_commit=local -c client_min_messages=error"

refuse() {
	echo "$*" >&2
	exit 1
}

now() { date +%s%6N; }

# show TIME prints a time, with its fraction of a second if it has one.
show() { date -d "@$(($1 / 1000000)).$(printf %06d $(($1 % 1000000)))" '+%F %T.%6N UTC' | sed 's/\.000000//'; }
show_second() { show $(($1 / 1000000 * 1000000)); }

# put FILE TEXT replaces a file atomically.
put() { echo "$2" >"$1.new" && sync "$1.new" && mv "$1.new" "$1"; }

# is_newer FILE MINUTES also holds for a file that has just come from a backup, so that old history doesn't expire.
is_newer() { [ -n "$(find "$1" -maxdepth 0 -cmin "-$2" 2>/dev/null)" ]; }

histories() { find "$archive" -mindepth 1 -maxdepth 1 -name '[0-9]*' -printf '%f\n' | sort -n; }
last_of() { cat "$archive/$1/last" 2>/dev/null || echo 0; }

# bases N prints the time and the folder of each base backup that can be restored, the oldest first.
bases() (
	last=$(last_of "$1")
	for file in "$archive/$1"/base-*/time; do
		time=$(cat "$file" 2>/dev/null) || continue
		[ "$time" -ge "$last" ] || echo "$time ${file%/time}"
	done
)

newest_usable() { for one in $(histories); do [ -z "$(bases "$one")" ] || echo "$one"; done | tail -n 1; }

# has_room FOLDER BYTES reports whether a twentieth of the disk would stay free. The database may be on it, too.
has_room() { [ $(($(stat -f -c '(%a - %b / 20) * %S' "$1"))) -gt "$2" ]; }

# client TIMEOUT HOST PROGRAM ARGUMENTS... runs a client of a server.
client() (
	limit=$1 host=$2 program=$3
	shift 3
	PGUSER=$ORCH_PG_LOGIN PGPASSWORD=$(cat "$ORCH_PG_PASSWORD_FILE") PGAPPNAME=orch_archive \
		exec timeout --foreground "$limit" "$program" --no-password "$@" -d "host=$host dbname=postgres \
		connect_timeout=5 keepalives_idle=10 keepalives_interval=5 keepalives_count=3"
)

# ask HOST SQL [OPTIONS...] prints the result of a query, with spaces between the columns.
ask() (
	host=$1 query=$2
	shift 2
	printf '%s\n' "$query" | client 20 "$host" psql -XqAt -F ' ' -v ON_ERROR_STOP=1 "$@"
)

# on_server HOST ACTION WORDS... runs server.sh in the task of a server, and prints its output.
on_server() (
	host=$1 out=/tmp/orch-archive-$2
	shift
	ask "$host" "COPY (SELECT WHERE false) TO PROGRAM :'program'; SELECT pg_read_file(:'out')" -v out="$out" \
		-v program="sh ${0%/*}/server.sh $* >$out 2>&1 || :"
)
