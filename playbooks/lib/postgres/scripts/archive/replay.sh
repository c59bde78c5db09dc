# shellcheck shell=dash
# Recovers the database in $WORK, which isn't backed up.
installed_version=$(major_version) || exit
max_recovery_seconds=$((12 * 3600))

# exec_postgres FOLDER OPTIONS... replaces the shell with a server that can't write to an archive or follow a primary.
# Later options win, so these override the user's settings, and OPTIONS override both. The folder is also its socket's.
exec_postgres() {
	local folder="$1"
	shift
	IFS=$NEWLINE
	set -f
	# shellcheck disable=SC2086 # one option on each line
	LC_ALL='' exec setsid postgres -D "$folder/data" $ORCH_PG_OPTIONS --hba_file="$folder/hba" \
		--ident_file=/dev/null --unix_socket_directories="$folder" --listen_addresses= --port=5433 --ssl=off \
		--archive_mode=off --archive_cleanup_command= --recovery_end_command= --restore_command= --primary_conninfo= \
		--synchronous_standby_names= --recovery_min_apply_delay=0 --max_logical_replication_workers=0 --fsync=off \
		--max_prepared_transactions=1000 --max_wal_senders=10 --wal_keep_size=0 --shared_buffers=128MB \
		--huge_pages=off --external_pid_file= --logging_collector=off --log_destination=stderr --log_line_prefix= \
		--log_min_messages=warning --log_timezone=UTC --lc_messages=C "$@"
}

# serve FOLDER OPTIONS... starts a server, and waits until it accepts connections.
serve() (
	folder=$1
	shift
	start=$(date +%s) || exit
	deadline=$((start + max_recovery_seconds))
	: >"$folder/log" # an earlier server has reported there that it was ready
	# A copy outlives its command, so the server must not inherit the locks, which are descriptors 8 and 9.
	(exec_postgres "$folder" "$@") </dev/null >"$folder/log" 2>&1 8>&- 9>&- &
	server_pid=$!
	until grep -qs 'database system is ready to accept' "$folder/log"; do
		kill -0 $server_pid 2>/dev/null || exit
		# The subshell survives a failure of stat, which makes the arithmetic invalid.
		if ! ([ "$(date +%s)" -lt $deadline ] && has_room "$folder" 0); then
			kill -KILL $server_pid "-$server_pid" 2>/dev/null # or it would serve after the command has failed
			exit 1
		fi
		sleep 0.2
	done
	exit 0 # the loop has the status of its last sleep
)

# discard FOLDER stops the server of a replay or a copy.
# Deletes: the folder, unless its server keeps running.
discard() {
	if ! pg_ctl stop -s -m immediate -D "$1/data" 2>/dev/null && pg_ctl status -D "$1/data" >/dev/null 2>&1; then
		echo "Cannot stop the server in $1: try again." >&2
		return 1
	fi
	rm -rf "$1"
}

# replay N BASE [TARGET [LISTEN]] starts a server in $WORK with the commits up to a time, or exits. If TARGET is empty,
# it gets all that the history has. LISTEN has the addresses at which another server can copy the result.
# Deletes: the previous $WORK. It only reads the archive.
replay() {
	local number="$1" base="$2" target="$3" listen="$4" stop_at dropped replayed id
	if [ -z "$target" ]; then
		replay_once "$number" "$base" "$listen"
		return
	fi
	stop_at=$(format_time "$target") || exit # PostgreSQL would take an empty target for none
	replay_once "$number" "$base" "$listen" "--recovery_target_time=$stop_at"
	dropped=$(half_dropped) || exit
	[ -n "$dropped" ] || return 0

	# A replay stops just before the next commit, and DROP DATABASE deletes the files before it commits. So stop a
	# microsecond before the last commit, which makes PostgreSQL log its id, and then stop just after that id.
	echo "A database was dropped soon after that time, so finding the last commit takes two more replays."
	replayed=$(last_replayed_time) || exit
	stop_at=$(format_time $((${replayed:-$target} - 1))) || exit
	replay_once "$number" "$base" "$listen" "--recovery_target_time=$stop_at"
	id=$(sed -n 's/.*recovery stopping before [a-z]* of transaction \([0-9]*\).*/\1/p' "$WORK/log")
	[ -n "$id" ] || refuse "Cannot find the last commit before that time: choose an earlier one."
	replay_once "$number" "$base" "$listen" "--recovery_target_xid=$id"
	dropped=$(half_dropped) || exit
	[ -n "$dropped" ] || return 0

	echo "A database is unusable at that time. Two more replays show whether an interrupted DROP has left it behind."
	require_left_behind "$number" "$base" "$dropped"
	replay_once "$number" "$base" "$listen" "--recovery_target_xid=$id"
}

# require_left_behind N BASE NAMES exits unless some half dropped databases are still so at the end of a history. That
# end stands in for production, which may be down, and which the engine's replay can never reach.
# Deletes: the previous $WORK.
require_left_behind() {
	local number="$1" base="$2" names="$3" at_end gone
	replay_once "$number" "$base" ''
	at_end=$(half_dropped) || exit
	gone=$(printf '%s\n' "$names" | grep -Fvx -e "$at_end")
	[ $? = 1 ] || refuse "Database $gone was already being dropped at that time: choose an earlier one."
}

# half_dropped prints the databases in $WORK that can't be used, except for those that production has in that state.
half_dropped() (
	invalid='SELECT datname FROM pg_database WHERE datconnlimit = -2' # DROP DATABASE sets this before it deletes
	# Either of these databases may be the one that was dropped.
	names=$(psql -XAt -h "$WORK" -p 5433 -d template1 -c "$invalid" 2>/dev/null) ||
		names=$(psql -XAt -h "$WORK" -p 5433 -d postgres -c "$invalid") ||
		refuse "Cannot log in as $PGUSER to the data of that time: choose one at which that user existed."
	[ -n "$names" ] || exit 0
	in_production=$(run_sql "$ORCH_PG_HOST" "$invalid" 2>/dev/null) || in_production='' # it may be down
	printf '%s\n' "$names" | grep -Fvx -e "$in_production"
	[ $? -le 1 ] # grep exits with 1 if no name is left
)

# replay_once N BASE LISTEN [OPTION] replays up to the target in the option, or exits.
# Deletes: the previous $WORK.
replay_once() {
	local number="$1" base="$2" listen="$3" target_option="$4"
	copy_base "$number" "$base"
	recover_work "$number" "$listen" "$target_option"
}

# recover_work N [LISTEN [OPTION]] starts a server that replays a history on the base backup in $WORK, or exits.
recover_work() {
	local number="$1" listen="$2" target_option="$3"
	local history="$ARCHIVE/$number" last timeline script_folder status replayed
	last=$(last_commit_time "$number") || exit # before the replay, as the history keeps growing
	configure_recovery
	timeline=$(newest_timeline "$history") || exit
	script_folder=$(cd "${0%/*}" && pwd) || exit # the server has another working folder
	# No background worker runs, so nothing in the data can act on the outside.
	serve "$WORK" --listen_addresses="$listen" --hot_standby=off --max_worker_processes=0 --autovacuum=off \
		--restore_command="sh '$script_folder/fetch-wal.sh' '$history' %f %p" --recovery_target_action=promote \
		--recovery_target_timeline="$timeline" ${target_option:+"$target_option"}
	status=$?
	replayed=$(last_replayed_time) || exit
	if [ $status != 0 ]; then
		refuse_replay "$number" "$replayed"
	fi
	# Without a target, PostgreSQL takes a missing or corrupt segment for the end, and starts as if all were well.
	if [ -z "$target_option" ] && [ "${replayed:-0}" -lt "$last" ]; then
		refuse_replay "$number" "$replayed"
	fi
}

# copy_base N BASE puts a verified copy of a base backup in $WORK, or exits.
# Deletes: the previous $WORK.
copy_base() {
	local number="$1" base="$2" version
	read -r version <"$base/data/PG_VERSION" || exit
	[ "$version" = "$installed_version" ] ||
		refuse "That time is from PostgreSQL $version, which version $installed_version can't read."
	discard "$WORK"
	has_room "$RUN" "$(size_of "$base")" ||
		refuse "The task's node has no room for a copy of the database: free some space in Docker's folder."
	mkdir "$WORK" || exit
	cp -a --reflink=auto "$base/data" "$WORK/data" || exit
	pg_verifybackup -q --no-parse-wal "$WORK/data" ||
		refuse "A base backup of history $number is damaged. $(backup_advice)"
}

# configure_recovery makes the data in $WORK recover at its next start, or exits.
# Deletes: only files and settings of that copy.
configure_recovery() {
	chmod 700 "$WORK/data" || exit
	rm -f "$WORK/data/backup_manifest" "$WORK/data/standby.signal" || exit
	# Patroni leaves empty targets, which would count as second ones, and the name of a standby to wait for.
	sed -i -E '/^(recovery_target|primary_|synchronous_standby_names|cluster_name)/d' "$WORK/data/postgresql.conf" ||
		exit
	touch "$WORK/data/recovery.signal" || exit
	printf '%s\n' 'local all all trust' 'host replication all all md5' >"$WORK/hba" || exit
}

# newest_timeline HISTORY prints a decimal number. Each timeline but the first has a file such as 0000000A.history.
newest_timeline() (
	newest_first=$(list_folder "$1/wal" '*.history' -r) || exit
	digits=${newest_first%%.*}
	echo $((0x${digits:-1}))
)

# last_replayed_time prints the time of the last commit that the server in $WORK has replayed, if there was one.
last_replayed_time() (
	times=$(sed -n 's/.*last completed transaction was at log time //p' "$WORK/log") || exit
	[ -n "$times" ] || exit 0
	date -d "${times##*"$NEWLINE"}" +%s%6N
)

# refuse_replay N REPLAYED exits with the reason why a replay has only reached that time, which may be empty.
refuse_replay() {
	local number="$1" replayed="$2" unreadable
	grep -v 'restored log file' "$WORK/log" | tail -n 12 >&2
	has_room "$RUN" 0 || refuse "The task's node has run out of room: free some space in Docker's folder."
	unreadable=$(grep -m 1 '^cp: ' "$WORK/log") # from fetch-wal.sh
	[ -z "$unreadable" ] || refuse "Cannot read the WAL of history $number ($unreadable). Make that file readable," \
		"and try again. $(backup_advice)"
	refuse "Cannot replay history $number${replayed:+ beyond $(format_time "$replayed")}; PostgreSQL's messages are" \
		"above. If WAL is missing or damaged, choose an earlier time. $(backup_advice)"
}

# say_replayed REPLAYED
say_replayed() { [ -z "$1" ] || echo "The last replayed commit is from $(format_time "$1")."; }

# set_password PASSWORD gives the user in $WORK a password. It isn't among psql's arguments, which ps shows.
set_password() {
	[ -n "$1" ] || refuse "Cannot get a password for $PGUSER."
	PASSWORD=$1 psql -Xq -h "$WORK" -p 5433 -v ON_ERROR_STOP=1 -v user="$PGUSER" <<-'END' || refuse_login
		\set password `printf %s "$PASSWORD"`
		ALTER ROLE :"user" PASSWORD :'password';
	END
}

refuse_login() {
	refuse "Cannot log in as $PGUSER to the database $PGDATABASE of that time: choose one at which both existed."
}

# verify_history N replays a history from its oldest base backup to its end, and reads the other ones, or exits.
# Deletes: the previous $WORK.
verify_history() {
	local number="$1" usable folders oldest version base replayed
	usable=$(bases "$number") || refuse "Cannot read history $number."
	[ -n "$usable" ] || return 0
	folders=$(echo "$usable" | cut -d ' ' -f 2) || exit
	oldest=${folders%%"$NEWLINE"*}
	read -r version <"$oldest/data/PG_VERSION" || refuse "A base backup of history $number is damaged."
	[ "$version" = "$installed_version" ] || return 0 # it is from before an upgrade
	for base in ${folders#"$oldest"}; do
		pg_verifybackup -q --no-parse-wal "$base/data" || refuse "A base backup of history $number is damaged."
	done
	replay "$number" "$oldest"
	replayed=$(last_replayed_time) || exit
	echo "Replayed history $number up to $(format_time "$replayed")."
}

# verify checks all histories. An archive without a usable one only passes if it has never had one.
# Deletes: the previous $WORK.
verify() {
	local numbers number
	numbers=$(histories) || exit
	for number in $numbers; do
		verify_history "$number"
	done
	number=$(newest_usable) || exit
	[ -z "$number" ] || return 0
	! exists "$ARCHIVE/.usable" || refuse "The archive has no base backup that can be restored."
	echo "There is nothing to replay, because the first base backup isn't complete yet."
}
