# shellcheck shell=dash source-path=SCRIPTDIR
# The archive's main program: streams the primary's WAL into the volume, and starts base backups.
# pg_receivewal has no slot and never reports a flush, so it can't fill the primary's disk or confirm a commit.
# shellcheck source=common.sh
. "${0%/*}/common.sh"
# shellcheck source=wal.sh
. "${0%/*}/wal.sh"
# shellcheck source=partial.sh
. "${0%/*}/partial.sh"
# shellcheck source=compare.sh
. "${0%/*}/compare.sh"
# shellcheck source=resume.sh
. "${0%/*}/resume.sh"

max_misses=3 # heartbeats in a row that fail or don't find pg_receivewal, after which its connection counts as lost

# The processes in the background, or empty. They are global, because the signal handler stops them.
receiver_pid=''
base_pid=''

# complain PROBLEM ADVICE leaves a warning for check.sh, and logs it unless it is the same as before.
complain() {
	[ "$(head -n 1 "$RUN/problem" 2>/dev/null)" = "$1" ] || echo "orch: $1; $2"
	printf '%s\n' "$1" "$2" >"$RUN/problem"
}

# heartbeat NAME LSN commits an empty transaction. A commit with a known time shows how far the archive reaches, and
# lets a recovery stop in a quiet database. It prints five words: a time just before the commit, an LSN after it, the
# server's start time, how many receivers of that NAME are streaming, and how many of them have written up to LSN.
heartbeat() {
	local name="$1" lsn="$2"
	run_sql "$ORCH_PG_HOST" "SELECT (extract(epoch FROM clock_timestamp()) * 1e6)::bigint FROM pg_current_xact_id();
		SELECT pg_current_wal_insert_lsn(), extract(epoch FROM pg_postmaster_start_time()), count(write_lsn),
		count(*) FILTER (WHERE write_lsn >= :'awaited') FROM pg_stat_replication WHERE application_name = :'name'" \
		-v name="$name" -v awaited="$lsn"
}

# record_commit HISTORY TIME records that the WAL has a commit of that time. The WAL must be on disk before that.
# Deletes: what secure_partials does, and the warning of complain.
record_commit() {
	local history="$1" time="$2"
	secure_partials "$history" || return
	replace_file "$history/last" "$time" || return
	touch "$RUN/well"
	rm -f "$RUN/problem"
	if [ ! -e "$ARCHIVE/.usable" ] && [ -n "$(newest_usable)" ]; then
		touch "$ARCHIVE/.usable"
	fi
}

# is_running PID
is_running() { [ -n "$1" ] && kill -0 "$1" 2>/dev/null; }

# start_receiver HISTORY NAME starts pg_receivewal. It must not reconnect by itself, as the server may be another one.
start_receiver() {
	local history="$1" name="$2"
	PGUSER=$ORCH_PG_LOGIN PGPASSWORD=$(cat "$ORCH_PG_PASSWORD_FILE") pg_receivewal --no-password --no-loop \
		--status-interval=1 -D "$history/wal" -d "host=$ORCH_PG_HOST connect_timeout=5 application_name=$name" &
	receiver_pid=$!
}

# start_base_if_due N starts base.sh at the start of a stream, and then once a minute unless it is still running.
start_base_if_due() {
	if is_running "$base_pid"; then
		return 0
	fi
	if [ -n "$base_pid" ] && is_newer "$RUN/looked" 1; then
		return 0
	fi
	touch "$RUN/looked"
	setsid sh "${0%/*}/base.sh" "$1" & # in a process group of its own, so that its children can be killed with it
	base_pid=$!
}

stop_children() {
	! is_running "$receiver_pid" || kill -KILL "$receiver_pid"
	! is_running "$base_pid" || kill -KILL "-$base_pid"
	wait
	receiver_pid=''
	base_pid=''
}

can_keep_streaming() { is_running "$receiver_pid" && has_room "$ARCHIVE" 0 && [ ! -e "$RUN/reset" ]; }

# stream N PRIMARY returns when the connection is lost, or leads to another server than the one that resume has checked.
# Deletes: what record_commit and base.sh do.
stream() {
	local number="$1" history="$ARCHIVE/$1" checked_start="${2%% *}"
	local name response time lsn server_start streaming caught_up misses=0
	# One heartbeat is awaited until it has arrived. Under load, the receiver would never have the very newest one.
	local awaited_time='' awaited_lsn=''
	name=orch_archive_$(now) # unique, because the primary may still list an earlier connection
	start_receiver "$history" "$name"
	while sleep 1 && can_keep_streaming && [ $misses -lt $max_misses ]; do
		misses=$((misses + 1))
		response=$(heartbeat "$name" "${awaited_lsn:-0/0}") || continue
		# shellcheck disable=SC2086 # the columns
		set -- $response
		time=$1 lsn=$2 server_start=$3 streaming=$4 caught_up=$5
		[ "$server_start" = "$checked_start" ] || break
		[ "$streaming" != 0 ] || continue
		misses=0
		if [ -n "$awaited_lsn" ] && [ "$caught_up" != 0 ]; then
			record_commit "$history" "$awaited_time"
			awaited_lsn=''
		fi
		if [ -z "$awaited_lsn" ]; then
			awaited_time=$time
			awaited_lsn=$lsn
		fi
		start_base_if_due "$number"
		sleep 1
	done
	stop_children
}

# admit_archive has a single server accept the archive's connections for replication. Three instances always do.
admit_archive() {
	is_single_server || return 0
	on_server "$ORCH_PG_HOST" admit >/dev/null
}

# follow_primary archives the WAL of the current primary for as long as it can, and then leaves a warning.
# Deletes: what resume and stream do.
follow_primary() {
	local primary number
	if ! primary=$(describe_primary) || ! admit_archive; then
		complain "the archive cannot connect to the database" "see \`$LOGS\`"
		return
	fi
	# The newest history stays the one that resume has checked: only this process adds one, and prune spares it.
	if ! resume "$primary" || ! number=$(newest_history); then
		complain "the archive has stopped, because it cannot compare its WAL with the database's" \
			"see \`$LOGS\`; if its files are damaged, delete them and start again with \`$PITR reset\`"
		return
	fi
	stream "$number" "$primary"
	complain "the archive cannot stream the WAL of the database" "see \`$LOGS\`"
}

# delete_all_histories carries out `pitr reset`, while nothing streams into them.
# Deletes: .usable, every history, and then the request. The record for `pitr undo` stays.
delete_all_histories() { rm -rf "$ARCHIVE/.usable" "$ARCHIVE"/[0-9]* && rm "$RUN/reset"; }

main() {
	date --version 2>&1 | grep -q GNU ||
		refuse "The archive needs GNU coreutils: give postgres() an image that is based on Debian."
	trap 'stop_children; exit 0' INT TERM
	touch "$RUN/well" "$RUN/begun"
	while :; do
		if [ -e "$RUN/reset" ]; then
			delete_all_histories
		elif ! has_room "$ARCHIVE" 0; then
			complain "the archive has stopped, because less than 5% of its disk is free" \
				"free some space, or delete the archive and start it again with \`$PITR reset\`"
			sh "${0%/*}/base.sh" # without a history, it only prunes, which may make room
		else
			follow_primary
		fi
		sleep 2
	done
}

main
