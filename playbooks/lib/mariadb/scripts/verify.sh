# shellcheck shell=sh
# Starts a server on a restored backup, and runs a query. $1 the database; $2 the query; then the options for mariadbd.
database=$1 query=$2
shift 2
sql() { mariadb --socket=/tmp/verify.sock --batch --skip-column-names "$@"; }
mariadbd "$@" --datadir="$ORCH_BACKUP_DATA" --socket=/tmp/verify.sock --skip-networking --event-scheduler=OFF &
until sql -e 'DO 1' 2>/dev/null; do # the job's timeout limits this
	kill -0 $! 2>/dev/null || { echo 'MariaDB cannot start on the data' >&2; exit 1; }
	sleep 0.2
done
rows=$(sql -e "$query" "$database") || exit
first=$(printf '%s\n' "$rows" | head -n 1 | cut -f 1)
case $first in '' | 0 | NULL) echo "the query found no data: it returned ${first:-nothing}" >&2; exit 1 ;; esac
