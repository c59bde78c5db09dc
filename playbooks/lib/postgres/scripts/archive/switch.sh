# shellcheck shell=dash
# A switch restarts the database on other data, and sets the current data aside. Part of pitr.sh.
#
# Its token is the time at which its command has started. The new data has it in the file orch_restore, so a query tells
# whether the switch has happened. Its record, "HOST NAME TIME", tells `pitr undo` where the replaced data is.

confirmed_minutes=60  # how long to wait for a switch that a server has confirmed; a standby may have to copy the data
unconfirmed_minutes=2 # how long to expect a switch that no server has confirmed
rejoin_minutes=2      # how long to wait for a server that is starting

# find_servers TOKEN prints "PRIMARY RECIPIENT ASIDE", or exits. The host PRIMARY will keep the current data in
# previous/ASIDE, and RECIPIENT should get the new data. That is a standby if possible, so that the primary has every
# commit when it stops.
find_servers() {
	local token="$1" row generation primary_slot standby_slot
	row=$(run_sql "$ORCH_PG_HOST" "SELECT current_setting('cluster_name'), pg_read_file('../member', 0, 1, true),
		(SELECT right(application_name, 1) FROM pg_stat_replication WHERE application_name ~ '^member[123]$'
		AND state = 'streaming' ORDER BY sync_state LIMIT 1)") ||
		refuse "Nothing was changed, because the database must run to take other data. If it can't start," \
			"\`orch volume restore ${DATABASE_ID%/*} --at TIME\` takes the whole stack to a time." \
			"If the database's node is lost, run \`orch volume recover --from NODE\`."
	if is_single_server; then
		echo "$ORCH_PG_HOST $ORCH_PG_HOST replaced-$token"
		return
	fi
	read -r generation primary_slot standby_slot <<-END || exit
		$row
	END
	echo "$primary_slot.$ORCH_PG_MEMBERS ${standby_slot:-$primary_slot}.$ORCH_PG_MEMBERS $generation"
}

# await_server HOST waits until a server accepts queries, or exits. A switch ends once one standby has copied the new
# data, so the former primary, which has the replaced data, may still be copying.
await_server() {
	local host="$1" deadline
	run_sql "$host" 'SELECT 1' >/dev/null 2>&1 && return
	echo "Waiting for $host, which has that data."
	deadline=$(($(date +%s) + rejoin_minutes * 60))
	until run_sql "$host" 'SELECT 1' >/dev/null 2>&1; do
		[ "$(date +%s)" -lt $deadline ] || refuse "Nothing was changed, because $host doesn't respond. Try again once" \
			"\`orch ps ${ORCH_PG_ARCHIVE_ID%/*}\` shows it as ready. If it is lost, \`$PITR ls\` shows the times" \
			"that can be restored from the archive."
		sleep 0.5
	done
}

# switch HOST NAME TOKEN makes previous/NAME on a server the database, and waits until clients get that, or exits.
# Deletes: the record of the previous switch, once this one is certain, and what `server.sh choose` does.
switch() {
	local host="$1" name="$2" token="$3" servers primary aside response switched_at record
	servers=$(find_servers "$token") || exit
	read -r primary _ aside <<-END || exit
		$servers
	END
	settle_undo
	response=$(on_server "$host" mark "$name" "$token")
	[ "$response" = ok ] ||
		refuse "Nothing was changed, because $host cannot switch to that data${response:+: $response}." \
			"\`$PITR ls\` shows the times that can be restored from the archive."

	announce_switch
	# The record is stored before the order is given, because the server goes on if this command is killed.
	switched_at=$(now) || exit
	switched_at=$(truncate_to_second "$switched_at") || exit
	record="$primary $aside $switched_at"
	replace_file "$ARCHIVE/undo.pending" "$token $record" || exit
	trap report_interruption INT TERM
	response=$(on_server "$host" choose "$name" "$token" "$aside" 2>&1)
	case $response in
	ok)
		record_undo "$record"
		await_restart "$token" $confirmed_minutes "$host" "$response"
		;;
	*unchanged)
		rm -f "$ARCHIVE/undo.pending" # or the next command would wait for it
		refuse "Nothing was changed, because $host cannot switch to that data: ${response%unchanged}"
		;;
	*) # The outcome is unknown, because a server may stop for the switch before it has responded.
		await_restart "$token" $unconfirmed_minutes "$host" "$response"
		record_undo "$record"
		;;
	esac
}

# announce_switch has check.sh report the switch until this command exits. A lock also ends if the command is killed.
announce_switch() {
	exec 6>"$RUN/switching"
	flock -w 5 6 || echo "\`orch doctor\` won't mention this switch." >&2
}

report_interruption() {
	refuse "Interrupting this command doesn't stop the switch, so the database may still restart on that data." \
		"\`$PITR undo\` shows when its data was last replaced, and offers to reverse that."
}

# await_restart TOKEN MINUTES HOST RESPONSE waits for a switch. After that many minutes, it exits with the response.
await_restart() {
	local token="$1" minutes="$2" host="$3" response="$4" deadline
	echo "Waiting until the database has restarted on that data."
	deadline=$(($(date +%s) + minutes * 60))
	until is_ready_after "$token"; do
		[ "$(date +%s)" -lt $deadline ] || refuse "The database doesn't serve that data after $minutes minutes, and" \
			"$host has answered: $response. \`orch ps ${ORCH_PG_ARCHIVE_ID%/*}\` shows what it is doing."
		sleep 0.5
	done
}

# is_ready_after TOKEN reports whether the database has the data of a switch and can commit, for which three instances
# need a synchronous standby. An error counts as no, because the database is restarting.
is_ready_after() {
	local token="$1"
	local query="SELECT pg_read_file('orch_restore', 0, 99, true) = :'token' AND (:'members' = ''
		OR EXISTS (SELECT FROM pg_stat_replication WHERE sync_state IN ('sync', 'quorum') AND state = 'streaming'
		AND application_name ~ '^member'))"
	[ "$(run_sql "$ORCH_PG_HOST" "$query" -v token="$token" -v members="$ORCH_PG_MEMBERS" 2>/dev/null)" = t ]
}

# record_undo RECORD is for a switch that is certain. If it fails, settle_undo catches up.
# Deletes: the previous record, and undo.pending.
record_undo() { replace_file "$ARCHIVE/undo" "$1" && rm -f "$ARCHIVE/undo.pending"; }

# settle_undo records a switch that has happened although its command failed or was interrupted.
# Deletes: what record_undo does.
settle_undo() {
	local token record ordered_at deadline second is_announced=false
	exists "$ARCHIVE/undo.pending" || return 0
	read -r token record <"$ARCHIVE/undo.pending" ||
		refuse "Nothing was changed, because $ARCHIVE/undo.pending is unreadable."
	# The database serves its old data until the servers have acted, so a recent switch may yet happen.
	ordered_at=$((${record##* } / MICROSECONDS))
	deadline=$((ordered_at + unconfirmed_minutes * 60))
	until is_serving "$token"; do
		second=$(date +%s) || exit
		[ "$second" -lt $deadline ] || return 0
		$is_announced || echo "Waiting up to $unconfirmed_minutes minutes for the result of an interrupted command."
		is_announced=true
		sleep 0.5
	done
	record_undo "$record" || exit
}

# is_serving TOKEN reports whether the database has the data of that switch.
is_serving() {
	local served_token
	served_token=$(run_sql "$ORCH_PG_HOST" "SELECT pg_read_file('orch_restore', 0, 99, true)") ||
		refuse "Nothing was changed, because the database doesn't respond. Try again when it has started."
	[ "$served_token" = "$1" ]
}
