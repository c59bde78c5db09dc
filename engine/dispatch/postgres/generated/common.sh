# Code generated from playbooks/lib/postgres/scripts/archive/common.sh by `go generate ./engine/dispatch`.
# DO NOT EDIT.
# shellcheck shell=dash disable=SC2034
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

export PGOPTIONS="-c log_statement=none -c log_min_error_statement=panic -c log_min_duration_statement=-1 \
-c default_transaction_read_only=off -c statement_timeout=0 -c synchronous_commit=local -c client_min_messages=error"

refuse() {
	echo "$*" >&2
	exit 1
}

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

major_version() (
	version=$(postgres -V | sed 's/[^0-9]*\([0-9]*\).*/\1/')
	[ -n "$version" ] || refuse "Cannot find out the version of PostgreSQL."
	echo "$version"
)

now() { date +%s%6N; }

format_time() (
	text=$(date -d "@$(($1 / MICROSECONDS)).$(printf %06d $(($1 % MICROSECONDS)))" '+%F %T.%6N') || exit
	echo "${text%.000000} UTC"
)

truncate_to_second() { echo $(($1 / MICROSECONDS * MICROSECONDS)); }

format_second() (
	time=$(truncate_to_second "$1") || exit
	format_time "$time"
)

replace_file() { echo "$2" >"$1.new" && sync "$1.new" && mv "$1.new" "$1"; }

is_newer() { [ -n "$(find "$1" -maxdepth 0 -cmin "-$2" 2>/dev/null)" ]; }

is_older() {
	local found
	found=$(find "$1" -maxdepth 0 ! -cmin "-$2") || exit
	[ -n "$found" ]
}

list_folder() (
	names=$(find "$1" -mindepth 1 -maxdepth 1 -name "$2" -printf '%f\n') || exit
	shift 2
	[ -z "$names" ] || echo "$names" | sort "$@"
)

exists() {
	local found
	[ ! -e "$1" ] || return 0
	found=$(list_folder "${1%/*}" "${1##*/}") || exit
	[ -n "$found" ]
}

read_time() (
	time=$(cat "$1") || exit
	case $time in '' | *[!0-9]*) refuse "The file $1 is damaged: it should contain a time." ;; esac
	echo "$time"
)

# shellcheck disable=SC2120
histories() { list_folder "$ARCHIVE" '[0-9]*' -n "$@"; }

newest_history() (
	numbers=$(histories) || exit
	echo "${numbers##*"$NEWLINE"}"
)

last_commit_time() (
	if exists "$ARCHIVE/$1/last"; then
		read_time "$ARCHIVE/$1/last"
	else
		echo 0
	fi
)

bases() (
	last=$(last_commit_time "$1") || exit
	names=$(list_folder "$ARCHIVE/$1" 'base-*') || exit
	for name in $names; do
		folder=$ARCHIVE/$1/$name
		exists "$folder/time" || continue
		time=$(read_time "$folder/time") || exit
		[ "$time" -ge "$last" ] || echo "$time $folder"
	done
)

forbidden_file() (
	file=$(find "$ARCHIVE"/[0-9]* -maxdepth 2 ! -readable -print -quit 2>/dev/null)
	[ ! -e "$file" ] || echo "$file" # find also prints a file that was renamed or deleted while it looked
)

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

is_replaced() {
	local reason
	exists "$ARCHIVE/$1/notice" || return 1
	reason=$(cat "$ARCHIVE/$1/notice") || exit
	[ "$reason" != gap ]
}

dismiss() {
	local history="$ARCHIVE/$1"
	[ -e "$history/notice" ] || return 0
	touch "$history/closed" || exit
	rm "$history/notice" || exit
}

size_of() { du -sb "$1" | cut -f 1; }

has_room() { [ $(($(stat -f -c '(%a - %b / 20) * %S' "$1"))) -gt "$2" ]; }

client() (
	limit=$1 host=$2 program=$3
	shift 3
	PGUSER=$ORCH_PG_LOGIN PGPASSWORD=$(cat "$ORCH_PG_PASSWORD_FILE") PGAPPNAME=orch_archive \
		exec timeout --foreground "$limit" "$program" --no-password "$@" -d "host=$host dbname=postgres \
		connect_timeout=5 keepalives_idle=10 keepalives_interval=5 keepalives_count=3"
)

run_sql() (
	host=$1 query=$2
	shift 2
	status=0
	{ messages=$(run_psql "$host" "$query" "$@" 2>&1 >&3); } 3>&1 || status=$?
	case $messages in
	'psql: error: connection to server'*':  '*)
		run_psql "$host replication=database" "$query" "$@"
		;;
	*)
		[ -z "$messages" ] || printf '%s\n' "$messages" >&2
		exit $status
		;;
	esac
)

run_psql() (
	host=$1 query=$2
	shift 2
	printf '%s\n' "$query" | client 20 "$host" psql -XqAt -F ' ' -v ON_ERROR_STOP=1 "$@"
)

on_server() (
	host=$1 out=/tmp/orch-archive-$2
	shift
	run_sql "$host" "COPY (SELECT WHERE false) TO PROGRAM :'program'; SELECT pg_read_file(:'out')" -v out="$out" \
		-v program="sh ${0%/*}/server.sh $* >$out 2>&1 || :"
)
