# shellcheck shell=sh
# The restore_command of a replay: fetch-wal.sh HISTORY NAME DESTINATION. PostgreSQL takes the status 1 for the end of
# the WAL, and only fails for a status above 125: https://www.postgresql.org/docs/17/runtime-config-wal.html
abort_recovery=200

# The first name comes twice, because pg_receivewal may rename a partial segment at any time.
for file in "$1/wal/$2" "$1/wal/$2.partial" "$1/open/$2" "$1/wal/$2"; do
	problem=$(LC_ALL=C cp "$file" "$3" 2>&1) && exit 0
	case $problem in
	*': No such file or directory') continue ;;
	esac
	echo "$problem" >&2
	exit $abort_recovery
done
exit 1
