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
#   undo.pending          the token of a switch whose outcome is unknown, and what undo becomes if it has happened
# Backups read the files in the order of their names, so they have the WAL that `last` promises.
#
# An error must never look like missing data, which would let a script delete the rest. `set -e` has no effect within
# conditions, and sh only reports the last command of a pipeline, so the scripts check each status themselves:
#   - A function that prints something fails if it cannot read. Assign its output, and check that statement.
#   - A function that answers yes or no exits the shell if it cannot tell.
archive=$ORCH_PG_ARCHIVE
run=${TMPDIR:-/tmp}/pitr
pitr="orch exec $ORCH_PG_ARCHIVE_ID pitr"
logs="orch logs $ORCH_PG_ARCHIVE_ID"
newline='
'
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
show() (
	text=$(date -d "@$(($1 / 1000000)).$(printf %06d $(($1 % 1000000)))" '+%F %T.%6N') || exit
	echo "${text%.000000} UTC"
)
show_second() { show $(($1 / 1000000 * 1000000)); }

# put FILE TEXT replaces a file atomically.
put() { echo "$2" >"$1.new" && sync "$1.new" && mv "$1.new" "$1"; }

# is_newer FILE MINUTES is for the timers in $run. It also says no after an error, so it can't justify a deletion.
is_newer() { [ -n "$(find "$1" -maxdepth 0 -cmin "-$2" 2>/dev/null)" ]; }

# is_older FILE MINUTES doesn't hold for a file that has just come from a backup, so that old history doesn't expire.
is_older() {
	found=$(find "$1" -maxdepth 0 ! -cmin "-$2") || exit
	[ -n "$found" ]
}

# list_folder FOLDER PATTERN [OPTIONS...] prints the names that match. The options are for sort.
list_folder() (
	names=$(find "$1" -mindepth 1 -maxdepth 1 -name "$2" -printf '%f\n') || exit
	shift 2
	[ -z "$names" ] || echo "$names" | sort "$@"
)

# exists PATH only says no if it has read the folder. `[ -e ]` also does after an error of the disk.
exists() {
	[ ! -e "$1" ] || return 0
	found=$(list_folder "${1%/*}" "${1##*/}") || exit
	[ -n "$found" ]
}

read_time() (
	time=$(cat "$1") || exit
	case $time in '' | *[!0-9]*) refuse "The file $1 is damaged: it should contain a time." ;; esac
	echo "$time"
)

# histories [-r] prints the numbers of the histories, the oldest first, or in reverse.
# shellcheck disable=SC2120
histories() { list_folder "$archive" '[0-9]*' -n "$@"; }

# newest_history prints nothing if the archive is empty.
newest_history() (
	numbers=$(histories) || exit
	echo "${numbers##*"$newline"}"
)

last_of() (
	if exists "$archive/$1/last"; then
		read_time "$archive/$1/last"
	else
		echo 0
	fi
)

# bases N prints the time and the folder of each base backup that can be restored, the oldest first.
bases() (
	last=$(last_of "$1") || exit
	names=$(list_folder "$archive/$1" 'base-*') || exit
	for name in $names; do
		folder=$archive/$1/$name
		exists "$folder/time" || continue
		time=$(read_time "$folder/time") || exit
		[ "$time" -ge "$last" ] || echo "$time $folder"
	done
)

# forbidden_file prints a file or folder of a history that this user may not read, if there is one. It is cheap enough
# for a health check, so it leaves the contents of files and of base backups to `pitr verify`.
forbidden_file() (
	file=$(find "$archive"/[0-9]* -maxdepth 2 ! -readable -print -quit 2>/dev/null)
	[ ! -e "$file" ] || echo "$file" # find also prints a file that was renamed or deleted while it looked
)

# newest_usable prints the newest history that can be restored, if there is one.
newest_usable() (
	numbers=$(histories -r) || exit
	for number in $numbers; do
		usable=$(bases "$number") || exit
		if [ -n "$usable" ]; then
			echo "$number"
			break
		fi
	done
)

# is_replaced N reports whether a history may have commits that the database lacks, and no operator has accepted that.
is_replaced() {
	exists "$archive/$1/notice" || return 1
	reason=$(cat "$archive/$1/notice") || exit
	[ "$reason" != gap ]
}

# has_room FOLDER BYTES reports whether a twentieth of the disk would stay free. The database may be on it, too.
has_room() { [ $(($(stat -f -c '(%a - %b / 20) * %S' "$1"))) -gt "$2" ]; }

# client TIMEOUT HOST PROGRAM ARGUMENTS... runs a client of a server. HOST may be followed by more parameters.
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
	status=0
	{ messages=$(run_query "$host" "$query" "$@" 2>&1 >&3); } 3>&1 || status=$?
	case $messages in
	'psql: error: connection to server'*':  '*)
		# The server has refused, in whichever language, so it may be out of connections. Replication connections
		# can run SQL too, and have a limit of their own.
		run_query "$host replication=database" "$query" "$@"
		;;
	*)
		[ -z "$messages" ] || printf '%s\n' "$messages" >&2
		exit $status
		;;
	esac
)

run_query() (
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
