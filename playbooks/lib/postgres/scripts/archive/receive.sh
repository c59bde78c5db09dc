# shellcheck shell=sh source-path=SCRIPTDIR
# The archive's main program: streams the primary's WAL into the volume, and starts base backups.
# pg_receivewal has no slot and never reports a flush, so it can't fill the primary's disk or confirm a commit.
# shellcheck source=common.sh
. "${0%/*}/common.sh"
# shellcheck source=partial.sh
. "${0%/*}/partial.sh"
# shellcheck source=resume.sh
. "${0%/*}/resume.sh"

# A commit with a known time shows how far the archive reaches, and lets a recovery stop in a quiet database.
BEAT="SELECT (extract(epoch FROM clock_timestamp()) * 1e6)::bigint FROM pg_current_xact_id();
SELECT pg_current_wal_insert_lsn(), extract(epoch FROM pg_postmaster_start_time()), count(write_lsn),
	count(*) FILTER (WHERE write_lsn >= :'awaited') FROM pg_stat_replication WHERE application_name = :'name'"

# complain PROBLEM ADVICE leaves a warning for check.sh.
complain() {
	[ "$(head -n 1 "$run/problem" 2>/dev/null)" = "$1" ] || echo "orch: $1; $2"
	printf '%s\n' "$1" "$2" >"$run/problem"
}

# confirm TIME records that the WAL has a commit of that time.
confirm() {
	secure_partials || return
	put "$history/last" "$1" || return
	touch "$run/well"
	rm -f "$run/problem"
	[ -e "$archive/.usable" ] || [ -z "$(newest_usable)" ] || touch "$archive/.usable"
}

is_running() { [ -n "$1" ] && kill -0 "$1" 2>/dev/null; }

# stream returns when the connection is lost, or leads to another server than the one that resume has checked.
stream() {
	name=orch_archive_$(now) awaited='' misses=0
	PGUSER=$ORCH_PG_LOGIN PGPASSWORD=$(cat "$ORCH_PG_PASSWORD_FILE") pg_receivewal --no-password --no-loop \
		--status-interval=1 -D "$history/wal" -d "host=$ORCH_PG_HOST connect_timeout=5 application_name=$name" &
	receiver=$!
	while sleep 1 && is_running "$receiver" && has_room "$archive" 0 && [ ! -e "$run/reset" ] && [ $misses -lt 3 ]; do
		misses=$((misses + 1))
		said=$(ask "$ORCH_PG_HOST" "$BEAT" -v name="$name" -v awaited="${awaited:-0/0}") || continue
		# shellcheck disable=SC2086 # the columns
		set -- $said
		[ "$3" = "$started" ] || break
		[ "$4" != 0 ] || continue
		misses=0
		if [ -z "$awaited" ] || [ "$5" != 0 ]; then
			[ -z "$awaited" ] || confirm "$beat"
			beat=$1 awaited=$2
		fi
		if ! is_running "$base" && { [ -z "$base" ] || ! is_newer "$run/looked" 1; }; then
			touch "$run/looked"
			setsid sh "${0%/*}/base.sh" "${history##*/}" &
			base=$!
		fi
		sleep 1
	done
	stop
}

stop() {
	! is_running "$receiver" || kill -KILL "$receiver"
	! is_running "$base" || kill -KILL "-$base"
	wait
	receiver='' base=''
}

main() {
	date --version 2>&1 | grep -q GNU ||
		refuse "The archive needs GNU coreutils: give postgres() an image that is based on Debian."
	trap 'stop; exit 0' INT TERM
	touch "$run/well" "$run/begun"
	receiver='' base=''
	while :; do
		if [ -e "$run/reset" ]; then
			rm -rf "$archive/.usable" "$archive"/[0-9]* && rm "$run/reset"
		elif ! has_room "$archive" 0; then
			complain "the archive has stopped, because less than 5% of its disk is free" \
				"free some space, or delete the archive and start it again with \`$pitr reset\`"
			sh "${0%/*}/base.sh"
		elif ! ask_primary; then
			complain "the archive cannot connect to the database" "see \`$logs\`"
		elif resume; then
			stream
			complain "the archive cannot stream the WAL of the database" "see \`$logs\`"
		else
			complain "the archive has stopped, because it cannot compare its WAL with the database's" \
				"see \`$logs\`; if its files are damaged, delete them and start again with \`$pitr reset\`"
		fi
		sleep 2
	done
}

main
