# shellcheck shell=sh
# Runs a single server with the command in its arguments, and starts it again on other data when server.sh asks for it.
volume=${PGDATA%/*}
keep_minutes=$((3 * 24 * 60)) # like KEEP_SECONDS in ../volume.py

# switch exchanges the data. If it is interrupted, it continues at the next start.
# Deletes: only the file with the order, once the data is in place.
switch() {
	read -r chosen aside <"$volume/switch" || return
	if [ -d "$volume/previous/$chosen" ]; then
		if [ -d "$PGDATA" ]; then
			touch "$PGDATA" || return # expire counts from this time
			mv -T "$PGDATA" "$volume/previous/$aside" || return
		fi
		mv -T "$volume/previous/$chosen" "$PGDATA" || return
		sync "$volume" "$volume/previous" || return
		echo "orch: switched to other data; the previous data is in $volume/previous/$aside for three days"
	fi
	if [ ! -e "$PGDATA/global/pg_control" ]; then # the image would create an empty database
		echo "Cannot switch to the data in $volume/previous/$chosen. Check the disk of this volume, or fill it from" \
			"a backup with \`orch volume restore\`." >&2
		return 1
	fi
	rm "$volume/switch"
}

# expire runs for as long as the task.
# Deletes: data in previous/ after three days. Its control file goes first, so that half of it can never come back.
expire() {
	while sleep 3600; do
		find "$volume/previous" -mindepth 1 -maxdepth 1 -mmin +$keep_minutes 2>/dev/null | while read -r folder; do
			rm -f "$folder/global/pg_control" && rm -rf "$folder"
		done
	done
}

main() {
	is_stopping=false
	trap 'is_stopping=true' INT TERM
	expire &
	while :; do
		if [ -e "$volume/switch" ]; then
			switch || exit
		fi
		"$@" &
		server=$!
		$is_stopping || wait $server # a signal also ends the wait
		status=$?
		if $is_stopping; then
			# The scripts that run before PostgreSQL ignore the signal. The task's stop_grace is the limit.
			while kill -INT $server 2>/dev/null; do sleep 0.2; done
			exit 0
		fi
		[ -e "$volume/switch" ] || exit $status
	done
}

main "$@"
