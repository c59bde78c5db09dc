# shellcheck shell=sh disable=SC2154
# Replaces the data of the database. Only the last step, switch, changes what it serves. Part of pitr.sh.
database=${ORCH_PG_ARCHIVE_ID%-archive}
unconfirmed_minutes=2 # how long to expect a switch that no server has confirmed

# find_servers sets primary to the host that keeps the current data, aside to its name there, and taker to the host
# that gets the new data. That is a standby if possible, so that the primary has every commit when it stops.
find_servers() {
	primary=$ORCH_PG_HOST taker=$ORCH_PG_HOST aside=replaced-$token
	said=$(ask "$ORCH_PG_HOST" "SELECT current_setting('cluster_name'), pg_read_file('../member', 0, 1, true),
		(SELECT right(application_name, 1) FROM pg_stat_replication WHERE application_name ~ '^member[123]$'
		AND state = 'streaming' ORDER BY sync_state LIMIT 1)") ||
		refuse "Nothing was changed, because the database must run to take other data. If it can't start, first run" \
			"\`orch volume restore $database-data-1\`."
	[ -n "$ORCH_PG_MEMBERS" ] || return 0
	# shellcheck disable=SC2086 # the columns
	set -- $said
	aside=$1 primary=$2.$ORCH_PG_MEMBERS taker=${3:-$2}.$ORCH_PG_MEMBERS
}

confirm_switch() {
	echo "They lose every later commit, including all that is written until they restart."
	[ -z "$ORCH_PG_MEMBERS" ] || echo "Clients then wait until a standby has copied the data, for a minute or more."
	echo "The current data is kept for three days."
	confirm
}

restore() {
	locate "$1"
	find_servers
	settle_undo
	echo "This takes all databases of $database back to $moment."
	confirm_switch
	echo "Replaying the archive. The database keeps running."
	# shellcheck disable=SC2034 # for replay
	listen='*'
	replay "$number" "$base" "$target"
	password=$(od -An -N16 -tx1 /dev/urandom | tr -d ' ') # the servers set the real one when they start
	set_password "$password"
	find_servers
	server=$taker
	echo "Copying the data to $server."
	said=$(on_server "$server" fetch "1.${ORCH_PG_ARCHIVE_ID#*/}" "$password" "$(du -sb "$work" | cut -f 1)")
	while [ "$said" = busy ]; do # server.sh has the limit
		sleep 0.5
		said=$(on_server "$server" status)
	done
	[ "$said" = ok ] || refuse "Nothing was changed, because $server cannot take the data${said:+: $said}"
	discard "$work"
	switch "$server" incoming/data
	dismiss "$number"
	echo "The database is back at $moment."
	say_replayed
	echo "To reverse this, run \`$pitr undo --yes\`."
}

undo() {
	settle_undo
	[ -s "$archive/undo" ] || refuse "There is no restore to reverse."
	read -r server name time <"$archive/undo" || refuse "Nothing was changed, because $archive/undo is unreadable."
	echo "This returns all databases of $database to the data that was replaced at $(show "$time")."
	confirm_switch
	switch "$server" "$name"
	echo "The database has the data from $(show "$time") again. The same command reverses this."
}

# record_undo RECORD is for a switch that is certain. If it fails, settle_undo catches up.
record_undo() { put "$archive/undo" "$1" && rm -f "$archive/undo.pending"; }

# settle_undo records a switch that has happened although its command failed or was interrupted.
settle_undo() {
	exists "$archive/undo.pending" || return 0
	read -r pending_token record <"$archive/undo.pending" ||
		refuse "Nothing was changed, because $archive/undo.pending is unreadable."
	# The database serves its old data until the servers have acted, so a recent switch may yet happen.
	deadline=$((${record##* } / 1000000 + unconfirmed_minutes * 60))
	is_announced=false
	until is_serving "$pending_token"; do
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
	served_token=$(ask "$ORCH_PG_HOST" "SELECT pg_read_file('orch_restore', 0, 99, true)") ||
		refuse "Nothing was changed, because the database doesn't respond. Try again when it has started."
	[ "$served_token" = "$1" ]
}

report_interruption() {
	refuse "Interrupting this command doesn't stop the switch, so the database may still restart on that data." \
		"\`$pitr undo\` shows when its data was last replaced, and offers to reverse that."
}

# switch HOST NAME makes previous/NAME on a server the database, and waits until clients get that.
switch() {
	find_servers
	settle_undo
	said=$(on_server "$1" mark "$2" "$token")
	[ "$said" = ok ] || refuse "Nothing was changed, because $1 cannot switch to that data${said:+: $said}." \
		"\`$pitr ls\` shows the times that can be restored from the archive."
	switched_at=$(now) || exit
	record="$primary $aside $((switched_at / 1000000 * 1000000))"
	put "$archive/undo.pending" "$token $record" || exit
	trap report_interruption INT TERM
	answer=$(on_server "$1" choose "$2" "$token" "$aside" 2>&1)
	case $answer in
	ok)
		record_undo "$record"
		minutes=60
		;;
	*unchanged)
		rm -f "$archive/undo.pending" # or the next command would wait for it
		refuse "Nothing was changed, because $1 cannot switch to that data: ${answer%unchanged}"
		;;
	*) minutes=$unconfirmed_minutes ;; # a server may also stop before it has answered
	esac
	echo "Waiting until the database has restarted on that data."
	deadline=$(($(date +%s) + minutes * 60))
	until [ "$(ask "$ORCH_PG_HOST" "SELECT pg_read_file('orch_restore', 0, 99, true) = :'token' AND (:'members' = ''
		OR EXISTS (SELECT FROM pg_stat_replication WHERE sync_state IN ('sync', 'quorum') AND state = 'streaming'
		AND application_name ~ '^member'))" -v token="$token" -v members="$ORCH_PG_MEMBERS" 2>/dev/null)" = t ]; do
		[ "$(date +%s)" -lt $deadline ] || refuse "The database doesn't serve that data after $minutes minutes, and" \
			"$1 has answered: $answer. \`orch ps ${ORCH_PG_ARCHIVE_ID%/*}\` shows what it is doing."
		sleep 0.5
	done
	[ "$answer" = ok ] || record_undo "$record"
}
