# shellcheck shell=sh
# Runs before a dump, with its variables. If the server is short of connections, this prints a connection parameter
# with which pg_dumpall gets in. If there is none, and the server refuses the dump, it closes a few idle connections.
# The dump reports whatever is still wrong, so this always succeeds.
export PGAPPNAME=orch PGCONNECT_TIMEOUT=5

sql() { psql --no-password --no-psqlrc -qAt -v ON_ERROR_STOP=1 "$@" </dev/null 2>/dev/null; }

# pg_dumpall keeps one connection while pg_dump has another. So does \connect, until it has the new one.
is_admitted() { sql -d template1 -c '\connect template1'; }

# pg_dump reconnects for each database, so with no connection to spare, a check or the archive could take its place.
has_spare_connections() {
	free=$(sql -d template1 -c "SELECT current_setting('max_connections')::int - count(*)
		FROM pg_stat_activity WHERE backend_type = 'client backend'") || return
	[ "$free" -ge 3 ] # the dump's second one, and two for others
}

# Connections for replication can run SQL too, and have a limit of their own, so the application can't take them.
sql_by_replication() { sql -d 'dbname=template1 replication=database' "$@"; }

can_dump_by_replication() {
	# Besides this one, the dump needs another, and two must remain for Patroni, the archive and the checks.
	free=$(sql_by_replication -c "SELECT current_setting('max_wal_senders')::int - count(*)
		FROM pg_stat_replication") || return
	[ "$free" -ge 3 ] || return

	# pg_dump reads large objects with fast-path calls, which these connections refuse.
	encoded_names=$(sql_by_replication -c "SELECT regexp_replace(encode(namesend(datname), 'hex'), '..', '%\&', 'g')
		FROM pg_database WHERE datallowconn") || return
	for name in $encoded_names; do
		found=$(sql -d "postgresql:///$name?replication=database" -c 'TABLE pg_largeobject_metadata LIMIT 1') || return
		[ -z "$found" ] || return
	done
}

! has_spare_connections || exit 0
if can_dump_by_replication; then
	echo replication=database
	exit 0
fi

waits_left=25   # a connection must have been idle for three seconds
closings_left=3 # the application may take the room again, but must not lose its whole pool that way
while [ $waits_left -gt 0 ] && [ $closings_left -gt 0 ] && ! is_admitted; do
	closed=$(sql_by_replication -f "${0%/*}/make-room.sql") || break
	if [ "$closed" = 0 ]; then
		waits_left=$((waits_left - 1))
		sleep 0.2
	else
		closings_left=$((closings_left - 1))
		echo "PostgreSQL has no connection left for the backup, so $closed idle ones were closed." >&2
	fi
done
exit 0
