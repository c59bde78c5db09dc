# shellcheck shell=sh
# Runs a single server with the command in its arguments, and starts it again on other data when server.sh asks for it.
volume=${PGDATA%/*}

# switch exchanges the data. If it is interrupted, it continues at the next start.
switch() {
	read -r chosen aside <"$volume/switch" || return
	if [ -d "$volume/previous/$chosen" ]; then
		[ ! -d "$PGDATA" ] || { touch "$PGDATA" && mv -T "$PGDATA" "$volume/previous/$aside"; } || return
		mv -T "$volume/previous/$chosen" "$PGDATA" && sync "$volume" "$volume/previous" || return
		echo "orch: switched to other data; the previous data is in $volume/previous/$aside for three days"
	fi
	if [ ! -e "$PGDATA/global/pg_control" ]; then # the image would create an empty database
		echo "Cannot switch to the data in $volume/previous/$chosen. Check the disk of this volume, or fill it from" \
			"a backup with \`orch volume restore\`." >&2
		return 1
	fi
	rm "$volume/switch"
}

# expire deletes data after three days. Its control file goes first, so that half of it can never come back.
expire() {
	while sleep 3600; do
		find "$volume/previous" -mindepth 1 -maxdepth 1 -mmin +4320 2>/dev/null | while read -r folder; do
			rm -f "$folder/global/pg_control" && rm -rf "$folder"
		done
	done
}

main() {
	is_stopping=false
	trap 'is_stopping=true' INT TERM
	expire &
	while :; do
		[ ! -e "$volume/switch" ] || switch || exit
		"$@" &
		server=$!
		$is_stopping || wait $server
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
