# shellcheck shell=sh disable=SC2154
# Recovers the database in the task's own file system, which isn't backed up.
work=$run/work
major=$(postgres -V | sed 's/[^0-9]*\([0-9]*\).*/\1/')
[ -n "$major" ] || refuse "Cannot find out the version of PostgreSQL."
listen='' # the addresses at which a server can copy the result

# serve FOLDER OPTIONS... starts a server that can't write to an archive or follow a primary, and waits until it
# accepts connections. The folder is also its socket's.
serve() (
	folder=$1
	shift
	start=$(date +%s) || exit
	deadline=$((start + 12 * 3600))
	: >"$folder/log" # an earlier server has reported there that it was ready
	# shellcheck disable=SC2086 # one option on each line
	(IFS='
' && set -f && LC_ALL='' exec setsid postgres -D "$folder/data" $ORCH_PG_OPTIONS --hba_file="$folder/hba" \
		--ident_file=/dev/null --unix_socket_directories="$folder" --listen_addresses= --port=5433 --ssl=off \
		--archive_mode=off --archive_cleanup_command= --recovery_end_command= --restore_command= --primary_conninfo= \
		--synchronous_standby_names= --recovery_min_apply_delay=0 --max_logical_replication_workers=0 --fsync=off \
		--max_prepared_transactions=1000 --max_wal_senders=10 --wal_keep_size=0 --shared_buffers=128MB \
		--huge_pages=off --external_pid_file= --logging_collector=off --log_destination=stderr --log_line_prefix= \
		--log_min_messages=warning --log_timezone=UTC --lc_messages=C "$@") </dev/null >"$folder/log" 2>&1 8>&- 9>&- &
	until grep -qs 'database system is ready to accept' "$folder/log"; do
		kill -0 $! 2>/dev/null || exit
		# The subshell survives a failure of stat, which makes the arithmetic invalid.
		if ! ([ "$(date +%s)" -lt $deadline ] && has_room "$folder" 0); then
			kill -KILL $! "-$!" 2>/dev/null # or it would go on to serve after the command has failed
			exit 1
		fi
		sleep 0.2
	done
	exit 0 # the loop has the status of its last sleep
)

# discard FOLDER stops a server, and deletes it.
discard() {
	if ! pg_ctl stop -s -m immediate -D "$1/data" 2>/dev/null && pg_ctl status -D "$1/data" >/dev/null 2>&1; then
		echo "Cannot stop the server in $1: try again." >&2
		return 1
	fi
	rm -rf "$1"
}

# replay N BASE [TIME] starts a server in $work with the commits up to a time, or with all that the history has. It sets
# replayed to the time of the last one. No background worker runs, so nothing in the data can act on the outside.
replay() {
	if [ -z "$3" ]; then
		replay_to "$1" "$2"
		return
	fi
	stop_at=$(show "$3") || exit # PostgreSQL would take an empty target for none
	replay_to "$1" "$2" "--recovery_target_time=$stop_at"
	dropped=$(half_dropped) || exit
	[ -n "$dropped" ] || return 0
	# A replay stops just before the next commit, and DROP DATABASE deletes the files before it commits. So find the id
	# of the last commit, and stop just after that one.
	echo "A database was dropped soon after that time, so finding the last commit takes two more replays."
	stop_at=$(show $((${replayed:-$3} - 1))) || exit
	replay_to "$1" "$2" "--recovery_target_time=$stop_at"
	id=$(sed -n 's/.*recovery stopping before [a-z]* of transaction \([0-9]*\).*/\1/p' "$work/log")
	[ -n "$id" ] || refuse "Cannot find the last commit before that time: choose an earlier one."
	replay_to "$1" "$2" "--recovery_target_xid=$id"
	dropped=$(half_dropped) || exit
	[ -z "$dropped" ] || refuse "Database $dropped was already being dropped at that time: choose an earlier one."
}

# half_dropped prints the databases in $work that can't be used, except for those that production has in that state.
half_dropped() (
	invalid='SELECT datname FROM pg_database WHERE datconnlimit = -2'
	# Either of these databases may be the one that was dropped.
	names=$(psql -XAt -h "$work" -p 5433 -d template1 -c "$invalid" 2>/dev/null) ||
		names=$(psql -XAt -h "$work" -p 5433 -d postgres -c "$invalid") ||
		refuse "Cannot log in as $PGUSER to the data of that time: choose one at which that user existed."
	[ -n "$names" ] || exit 0
	in_production=$(ask "$ORCH_PG_HOST" "$invalid" 2>/dev/null) || in_production='' # it may be down
	printf '%s\n' "$names" | grep -Fvx -e "$in_production"
	[ $? -le 1 ] # grep exits with 1 if no name is left
)

# replay_to N BASE [OPTION] replays once, up to the target in the option.
replay_to() {
	history=$archive/$1
	last=$(last_of "$1") || exit
	read -r version <"$2/data/PG_VERSION" || exit
	[ "$version" = "$major" ] || refuse "That time is from PostgreSQL $version, which version $major can't read."
	discard "$work"
	has_room "$run" "$(du -sb "$2" | cut -f 1)" ||
		refuse "The archive's node has no room for a copy of the database: free some space in Docker's folder."
	mkdir "$work" && cp -a --reflink=auto "$2/data" "$work/data" && chmod 700 "$work/data" || exit
	pg_verifybackup -q --no-parse-wal "$work/data" || refuse "A base backup of history $1 is damaged. $(way_out)"
	rm -f "$work/data/backup_manifest" "$work/data/standby.signal" || exit
	# Patroni leaves empty targets, which would count as second ones, and the name of a standby to wait for.
	sed -i -E '/^(recovery_target|primary_|synchronous_standby_names|cluster_name)/d' "$work/data/postgresql.conf" ||
		exit
	touch "$work/data/recovery.signal" || exit
	printf '%s\n' 'local all all trust' 'host replication all all md5' >"$work/hba" || exit
	timelines=$(list_folder "$history/wal" '*.history' -r) || exit
	timeline=${timelines%%.*}
	script_folder=$(cd "${0%/*}" && pwd) || exit # the server has another working folder
	serve "$work" --listen_addresses="$listen" --hot_standby=off --max_worker_processes=0 --autovacuum=off \
		--restore_command="sh '$script_folder/fetch-wal.sh' '$history' %f %p" --recovery_target_action=promote \
		--recovery_target_timeline=$((0x${timeline:-1})) ${3:+"$3"}
	status=$?
	replayed=$(sed -n 's/.*last completed transaction was at log time //p' "$work/log") || exit
	if [ -n "$replayed" ]; then
		replayed=$(date -d "${replayed##*"$newline"}" +%s%6N) || exit
	fi
	# Without a target, PostgreSQL takes a missing or corrupt segment for the end.
	[ $status != 0 ] || { [ -z "$3" ] && [ "${replayed:-0}" -lt "$last" ]; } || return 0
	grep -v 'restored log file' "$work/log" | tail -n 12 >&2
	has_room "$run" 0 || refuse "The archive's node has run out of room: free some space in Docker's folder."
	unreadable=$(grep -m 1 '^cp: ' "$work/log") # from fetch-wal.sh
	[ -z "$unreadable" ] || refuse "Cannot read the WAL of history $1 ($unreadable). Make that file readable, and try" \
		"again. $(way_out)"
	refuse "Cannot replay history $1${replayed:+ beyond $(show "$replayed")}; PostgreSQL's messages are above." \
		"If WAL is missing or damaged, choose an earlier time. $(way_out)"
}

say_replayed() { [ -z "$replayed" ] || echo "The last replayed commit is from $(show "$replayed")."; }

way_out() { echo "\`orch backup ls $ORCH_PG_ARCHIVE_ID\` lists the backups of the archive, which may be intact."; }

# set_password PASSWORD gives the user in $work a password.
set_password() {
	[ -n "$1" ] || refuse "Cannot get a password for $PGUSER."
	PASSWORD=$1 psql -Xq -h "$work" -p 5433 -v ON_ERROR_STOP=1 -v user="$PGUSER" <<-'END' ||
		\set password `printf %s "$PASSWORD"`
		ALTER ROLE :"user" PASSWORD :'password';
	END
		refuse "Cannot log in as $PGUSER to the database $PGDATABASE of that time: choose one at which both existed."
}

# verify replays each history from its oldest base backup to its end, and reads the other base backups.
verify() {
	numbers=$(histories) || exit
	for number in $numbers; do
		usable=$(bases "$number") || refuse "Cannot read history $number."
		[ -n "$usable" ] || continue
		list=$(echo "$usable" | cut -d ' ' -f 2) || exit
		oldest=${list%%"$newline"*}
		read -r version <"$oldest/data/PG_VERSION" || refuse "A base backup of history $number is damaged."
		[ "$version" = "$major" ] || continue # from before an upgrade
		for base in ${list#"$oldest"}; do
			pg_verifybackup -q --no-parse-wal "$base/data" || refuse "A base backup of history $number is damaged."
		done
		replay "$number" "$oldest"
		echo "Replayed history $number up to $(show "$replayed")."
	done
	number=$(newest_usable) || exit
	[ -z "$number" ] || return 0
	! exists "$archive/.usable" || refuse "The archive has no base backup that can be restored."
	echo "There is nothing to replay, because the first base backup isn't complete yet."
}
