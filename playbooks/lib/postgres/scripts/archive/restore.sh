# shellcheck shell=dash
# The commands that replace the data of the database. Only their last step, switch, changes what it serves.
# Part of pitr.sh; switch.sh explains the terms.

# restore TEXT TOKEN CONSENT takes the database back to the time that an operator has typed.
# Deletes: $WORK, what send_data and switch do, and the history's notice. The current data is only set aside.
restore() {
	local text="$1" token="$2" consent="$3"
	local point number base target moment replayed password servers recipient
	point=$(locate "$text") || exit
	read -r number base target <<-END || exit
		$point
	END
	moment=$(describe_target "$number" "$target") || exit
	find_servers "$token" >/dev/null # if the database is down, this refuses before the long replay
	settle_undo
	echo "This takes all databases of $DATABASE_ID back to $moment."
	confirm_switch "$consent"

	echo "Replaying the archive. The database keeps running."
	replay "$number" "$base" "$target" '*'
	replayed=$(last_replayed_time) || exit
	password=$(od -An -N16 -tx1 /dev/urandom | tr -d ' ') # the servers set the real one when they start
	set_password "$password"

	servers=$(find_servers "$token") || exit # there may have been a failover during the replay
	read -r _ recipient _ <<-END || exit
		$servers
	END
	send_data "$recipient" "$password"
	discard "$WORK"

	switch "$recipient" incoming/data "$token"
	dismiss "$number"
	echo "The database is back at $moment."
	say_replayed "$replayed"
	echo "To reverse this, run \`$PITR undo --yes\`."
}

# send_data HOST PASSWORD has a server copy the database in $WORK to its previous/incoming/data, or exits.
# Deletes: what an earlier command has left in that server's previous/incoming.
send_data() {
	local host="$1" password="$2" response
	local own_host="1.${ORCH_PG_ARCHIVE_ID#*/}"
	echo "Copying the data to $host."
	response=$(on_server "$host" fetch "$own_host" "$password" "$(size_of "$WORK")")
	while [ "$response" = busy ]; do # server.sh limits the time of the copy
		sleep 0.5
		response=$(on_server "$host" status)
	done
	[ "$response" = ok ] || refuse "Nothing was changed, because $host cannot take the data${response:+: $response}"
}

# undo TOKEN CONSENT switches to the data that the last switch has set aside.
# Deletes: what switch does.
undo() {
	local token="$1" consent="$2" host name time
	settle_undo
	[ -s "$ARCHIVE/undo" ] || refuse "There is no restore to reverse."
	read -r host name time <"$ARCHIVE/undo" || refuse "Nothing was changed, because $ARCHIVE/undo is unreadable."
	echo "This returns all databases of $DATABASE_ID to the data that was replaced at $(format_time "$time")."
	confirm_switch "$consent"
	is_single_server || await_server "$host"
	switch "$host" "$name" "$token"
	echo "The database has the data from $(format_time "$time") again. The same command reverses this."
}

# confirm_switch CONSENT
confirm_switch() {
	echo "They lose every later commit, including all that is written until they restart."
	is_single_server || echo "Clients then wait until a standby has copied the data, for a minute or more."
	echo "The current data is kept for three days."
	echo "Until the archive has a new base backup, a recovery from a lost node would bring the current data back."
	confirm "$1"
}
