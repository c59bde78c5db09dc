# shellcheck shell=sh
# Runs a server that no client can reach, through the entrypoint of the image. If there is no data, that first creates a
# database and runs /docker-entrypoint-initdb.d.

# start_privately returns once the server is ready. The arguments go to postgres.
start_privately() {
	# Dumps and loads recognize a temporary server by the last four arguments, and wait for the real one.
	docker-entrypoint.sh postgres "$@" -c listen_addresses= -p 5432 &
	private_pid=$!
	trap 'stop_privately; exit' INT TERM
	# The entrypoint becomes the server, so the id tells that one from the server of the init scripts. A file that a
	# crash has left may have the same id, so the server must respond, too.
	until [ "$(sed -n 1p "$PGDATA/postmaster.pid" 2>/dev/null)" = $private_pid ] && pg_isready -q -d template1; do
		if ! kill -0 $private_pid 2>/dev/null; then
			echo "PostgreSQL doesn't start; its own message is above." >&2
			exit 1
		fi
		sleep 0.1
	done
}

stop_privately() { stop_postgres "$private_pid"; }

# stop_postgres PID shuts down a server that this shell has started, and removes the signal handlers.
stop_postgres() {
	# Until it is the server, a background process ignores this signal.
	while kill -INT "$1" 2>/dev/null; do sleep 0.1; done
	wait "$1"
	trap - INT TERM
}
