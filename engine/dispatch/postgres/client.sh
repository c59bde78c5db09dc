# shellcheck shell=sh
# $1 user; $2 host; $3 port. The variables and the temporary server are those of the official image:
# https://github.com/docker-library/postgres, docker-entrypoint.sh.
set -e
[ ! -r "$POSTGRES_USER_FILE" ] || POSTGRES_USER=$(cat "$POSTGRES_USER_FILE")
[ ! -r "$POSTGRES_PASSWORD_FILE" ] || POSTGRES_PASSWORD=$(cat "$POSTGRES_PASSWORD_FILE")
export PGUSER="${1:-${PGUSER:-${POSTGRES_USER:-postgres}}}"
[ -z "$2" ] || export PGHOST="$2"
[ -z "$3" ] || export PGPORT="$3"
[ -n "$PGPASSWORD" ] || [ -z "$POSTGRES_PASSWORD" ] || export PGPASSWORD="$POSTGRES_PASSWORD"

parameter='' # an extra connection parameter, which dump.sh may set
sql() { psql --no-password --no-psqlrc -qAt -v ON_ERROR_STOP=1 -d "dbname=postgres $parameter" "$@"; }

# The image sets PG_MAJOR. It runs init scripts on a temporary server, which has these settings on its command line.
temporary="SELECT 'it is still running its init scripts' FROM pg_settings
	WHERE source = 'command line' AND (name = 'port' OR name = 'listen_addresses' AND setting = '') HAVING count(*) = 2"

# await_server returns once the real server answers. If that is a refusal, the next command reports it. A refusal by the
# temporary server doesn't count, as an init script may yet create the user. The optional argument is a command to run
# after the first failure, and then about once a minute.
await_server() {
	tries=0
	while :; do
		options=$(cat "$PGDATA/postmaster.opts" 2>/dev/null) || :
		if said=$(sql -c "$temporary" 2>&1 </dev/null); then
			case $PG_MAJOR:$said in ?*:*'init scripts') ;; *) return 0 ;; esac
		elif [ "$options" = "${options%'"listen_addresses=" "-p"'*}" ]; then
			case $said in *'does not exist'* | *password* | *'authentication failed'* | *'not found'*) return 0 ;; esac
		fi
		if [ -n "$1" ] && [ $((tries % 120)) = 0 ]; then
			"$1"
		fi
		tries=$((tries + 1))
		[ $tries -lt 600 ] || { echo "cannot connect to PostgreSQL: $said" >&2; exit 1; }
		sleep 0.5
	done
}
