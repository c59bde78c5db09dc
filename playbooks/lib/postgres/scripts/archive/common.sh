# shellcheck shell=dash disable=SC2034
# What the scripts in the archive's task share. The variables ORCH_PG_* come from archive.star.
#
# The volume has a folder for each history, which is WAL without a gap. Times are microseconds since 1970.
#   .usable               says that a history has been complete, so that a verification expects one
#   N/source              the database's system identifier, the time of its last switch by pitr, and its cluster_name
#   N/base-ID/data/       a base backup
#   N/base-ID/expired     takes the place of `time` while the base backup waits for its deletion
#   N/base-ID/time        the earliest time that it can be restored to; without this file, it is incomplete
#   N/last                the time of a commit that the WAL is known to have
#   N/open/               hard links to the partial segments, which pg_receivewal may rename during a backup
#   N/wal/                the folder of pg_receivewal
#   N/closed              says since when the history has a successor
#   N/notice              why it has ended, "gap" or "replaced", until an operator has seen that
#   undo                  the server that has the data from before the last restore, its name there, and the time
#   undo.pending          the token of a switch whose outcome is unknown, and what undo becomes if it has happened
# Backups read the files in the order of their names, so they have the WAL that `last` promises.
#
# The engine runs this file, replay.sh, partial.sh and fetch-wal.sh on the archives of all releases, so they may only
# rely on files and variables that all of those have. After a change, run `go generate ./engine/dispatch`.
#
# The task's processes signal each other through files in $RUN, which isn't in the volume:
#   well                  was touched when receive.sh started, or last saw a commit arrive
#   begun                 was touched when receive.sh or the newest history started
#   looked                was touched when receive.sh last started base.sh
#   problem, base-problem a warning of receive.sh or base.sh in one line, and advice in a second one, for check.sh
#   hole                  such a warning about missing WAL in the newest history
#   backup-begun          was touched when the last backup of the volume started
#   prune-failed          says that the last attempt to delete old history has failed
#   reset                 asks receive.sh to delete all histories
#   lock, command-lock    keep base.sh from pruning during a pitr command, and two commands from running at once
#
# Files only share functions, and the constants in capitals below. A function takes arguments and prints its result.
# N is the number of a history, HISTORY is its folder, and BASE is the folder of a base backup. A function that deletes
# files says which after "Deletes:". If its body is in parentheses, it is a subshell, so `exit` only ends the function.
# If it is in braces, `exit` and `refuse` also end the caller.
#
# An error must never look like missing data, which would let a script delete the rest. `set -e` has no effect within
# conditions, and sh only reports the last command of a pipeline, so the scripts check each status themselves:
#   - A function that prints something fails if it cannot read. Assign its output, and check that statement.
#   - A function that answers yes or no exits the shell if it cannot tell.
ARCHIVE=$ORCH_PG_ARCHIVE
RUN=${TMPDIR:-/tmp}/pitr
WORK=$RUN/work # where a replay recovers the database
DATABASE_ID=${ORCH_PG_ARCHIVE_ID%-archive}
MICROSECONDS=1000000 # in a second
PITR="orch exec $ORCH_PG_ARCHIVE_ID pitr"
LOGS="orch logs $ORCH_PG_ARCHIVE_ID"
NEWLINE='
'
export LC_ALL=C TZ=UTC
mkdir -p "$RUN"

# No password may reach a log, and no setting of the user's may hold up the library's own statements.
export PGOPTIONS="-c log_statement=none -c log_min_error_statement=panic -c log_min_duration_statement=-1 \
-c default_transaction_read_only=off -c statement_timeout=0 -c synchronous_commit=local -c client_min_messages=error"

refuse() {
	echo "$*" >&2
	exit 1
}

# confirm CONSENT exits unless the operator agrees. CONSENT is "given" after --yes, and otherwise "ask".
confirm() {
	local consent="$1" answer
	[ "$consent" != given ] || return 0
	[ -t 0 ] || refuse "Nothing was changed. To continue, add --yes."
	printf 'Continue? [y/N] '
	read -r answer
	case $answer in
	y | Y | yes) return 0 ;;
	*) refuse "Nothing was changed." ;;
	esac
}

backup_advice() {
	echo "\`orch backup ls $ORCH_PG_ARCHIVE_ID\` lists the backups of the archive, which may be intact."
}

is_single_server() { [ -z "$ORCH_PG_MEMBERS" ]; }

# major_version prints the major version of the image's PostgreSQL.
major_version() (
	version=$(postgres -V | sed 's/[^0-9]*\([0-9]*\).*/\1/')
	[ -n "$version" ] || refuse "Cannot find out the version of PostgreSQL."
	echo "$version"
)

now() { date +%s%6N; }

# format_time TIME prints a time, with its fraction of a second if it has one.
format_time() (
	text=$(date -d "@$(($1 / MICROSECONDS)).$(printf %06d $(($1 % MICROSECONDS)))" '+%F %T.%6N') || exit
	echo "${text%.000000} UTC"
)

# truncate_to_second TIME
truncate_to_second() { echo $(($1 / MICROSECONDS * MICROSECONDS)); }

# format_second TIME prints a time without its fraction of a second.
format_second() (
	time=$(truncate_to_second "$1") || exit
	format_time "$time"
)

# replace_file FILE TEXT replaces a file atomically.
replace_file() { echo "$2" >"$1.new" && sync "$1.new" && mv "$1.new" "$1"; }

# is_newer FILE MINUTES is for the timers in $RUN. It also says no after an error, so it can't justify a deletion.
is_newer() { [ -n "$(find "$1" -maxdepth 0 -cmin "-$2" 2>/dev/null)" ]; }

# is_older FILE MINUTES doesn't hold for a file that has just come from a backup, so that old history doesn't expire.
is_older() {
	local found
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
	local found
	[ ! -e "$1" ] || return 0
	found=$(list_folder "${1%/*}" "${1##*/}") || exit
	[ -n "$found" ]
}

# read_time FILE
read_time() (
	time=$(cat "$1") || exit
	case $time in '' | *[!0-9]*) refuse "The file $1 is damaged: it should contain a time." ;; esac
	echo "$time"
)

# histories [-r] prints the numbers of the histories, the oldest first, or in reverse.
# shellcheck disable=SC2120
histories() { list_folder "$ARCHIVE" '[0-9]*' -n "$@"; }

# newest_history prints nothing if the archive is empty.
newest_history() (
	numbers=$(histories) || exit
	echo "${numbers##*"$NEWLINE"}"
)

# last_commit_time N prints the time up to which a history is known to reach, or 0 if no commit has arrived yet.
last_commit_time() (
	if exists "$ARCHIVE/$1/last"; then
		read_time "$ARCHIVE/$1/last"
	else
		echo 0
	fi
)

# bases N prints the time and the folder of each base backup that can be restored, the oldest first.
bases() (
	last=$(last_commit_time "$1") || exit
	names=$(list_folder "$ARCHIVE/$1" 'base-*') || exit
	for name in $names; do
		folder=$ARCHIVE/$1/$name
		exists "$folder/time" || continue
		time=$(read_time "$folder/time") || exit
		# A base backup has no WAL of its own, so it is useless until the history reaches beyond its end.
		[ "$time" -ge "$last" ] || echo "$time $folder"
	done
)

# forbidden_file prints a file or folder of a history that this user may not read, if there is one. It is cheap enough
# for a health check, so it leaves the contents of files and of base backups to `pitr verify`.
forbidden_file() (
	file=$(find "$ARCHIVE"/[0-9]* -maxdepth 2 ! -readable -print -quit 2>/dev/null)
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
	local reason
	exists "$ARCHIVE/$1/notice" || return 1
	reason=$(cat "$ARCHIVE/$1/notice") || exit
	[ "$reason" != gap ]
}

# dismiss N ends the warning about a history, or exits.
# Deletes: its notice, so that it can expire. Its time of closing is renewed first, so it stays for three more days.
dismiss() {
	local history="$ARCHIVE/$1"
	[ -e "$history/notice" ] || return 0
	touch "$history/closed" || exit
	rm "$history/notice" || exit
}

# size_of FOLDER prints how many bytes it has. After an error, it prints too few or nothing, without failing.
size_of() { du -sb "$1" | cut -f 1; }

# has_room FOLDER BYTES reports whether a twentieth of the disk would stay free. The database may be on it, too.
# stat prints a formula with the available blocks, all blocks and their size, which the shell then evaluates.
has_room() { [ $(($(stat -f -c '(%a - %b / 20) * %S' "$1"))) -gt "$2" ]; }

# client TIMEOUT HOST PROGRAM ARGUMENTS... runs a client of a server. HOST may be followed by more parameters.
client() (
	limit=$1 host=$2 program=$3
	shift 3
	PGUSER=$ORCH_PG_LOGIN PGPASSWORD=$(cat "$ORCH_PG_PASSWORD_FILE") PGAPPNAME=orch_archive \
		exec timeout --foreground "$limit" "$program" --no-password "$@" -d "host=$host dbname=postgres \
		connect_timeout=5 keepalives_idle=10 keepalives_interval=5 keepalives_count=3"
)

# run_sql HOST SQL [OPTIONS...] prints the result of a query, with spaces between the columns.
run_sql() (
	host=$1 query=$2
	shift 2
	status=0
	# This captures the error output, while the result passes through descriptor 3.
	{ messages=$(run_psql "$host" "$query" "$@" 2>&1 >&3); } 3>&1 || status=$?
	case $messages in
	'psql: error: connection to server'*':  '*)
		# The server has refused, in whichever language, so it may be out of connections. Replication connections
		# can run SQL too, and have a limit of their own.
		run_psql "$host replication=database" "$query" "$@"
		;;
	*)
		[ -z "$messages" ] || printf '%s\n' "$messages" >&2
		exit $status
		;;
	esac
)

# run_psql HOST SQL [OPTIONS...] is one attempt of run_sql. psql only substitutes variables in SQL from its input.
run_psql() (
	host=$1 query=$2
	shift 2
	printf '%s\n' "$query" | client 20 "$host" psql -XqAt -F ' ' -v ON_ERROR_STOP=1 "$@"
)

# on_server HOST ACTION WORDS... runs server.sh in the task of a server, and prints its output.
# COPY doesn't return a program's output, so that goes through a file. Only the output tells whether it has succeeded.
on_server() (
	host=$1 out=/tmp/orch-archive-$2
	shift
	run_sql "$host" "COPY (SELECT WHERE false) TO PROGRAM :'program'; SELECT pg_read_file(:'out')" -v out="$out" \
		-v program="sh ${0%/*}/server.sh $* >$out 2>&1 || :"
)
