# shellcheck shell=sh source-path=SCRIPTDIR
# Prints the most urgent problem of a running server, in the form that `orch doctor` reports. $1 is what operators call
# this task. It is the liveness check of a single server, so it always succeeds.
here=${0%/*}
. "$here/common.sh"
as_superuser
export PGCONNECT_TIMEOUT=3 PGOPTIONS="$PGOPTIONS -c statement_timeout=3s"
exec="orch exec $1"

# warn TEXT prints its first two lines, which are a problem and advice, and ends the check.
warn() {
	printf 'orch-warning: %s\n' "$*" | sed -n 1,2p
	exit 0
}

# query_warnings CONNECTION runs warnings.sql, and kills psql after 5 seconds.
query_warnings() {
	psql --no-password --no-psqlrc -qAt -d "$1" -v exec="$exec" -v db="$POSTGRES_DB" -f "$here/warnings.sql" &
	tenths=0
	while kill -0 $!; do
		tenths=$((tenths + 1))
		[ $tenths -lt 50 ] || kill -KILL $!
		sleep 0.1
	done
	wait $!
} 2>/dev/null

# warn_of_refusal warns if the server ends every session because of a fault of its own, although pg_isready says that
# it accepts connections. One that is starting, stopping or slow is left to the readiness check, and an operator may
# have locked this check out on purpose.
warn_of_refusal() {
	said=$(psql --no-password --no-psqlrc -d template1 -c '' 2>&1 | sed -n 's/.*FATAL: *//p' | sed -n 1p)
	case $said in
	'' | 'the database system is'* | *'too many'* | *'connection slots'* | *authentication* | *pg_hba* | *'role '* | \
		*terminating* | *canceling*) ;;
	*) warn "PostgreSQL refuses new connections: $said
read its log, and check the owner and the permissions of its files, and the disk of its volume" ;;
	esac
}

! is_disk_full || warn "the disk of its volume is full, so PostgreSQL may refuse writes or stop
free some space on its node, or enlarge the disk"

# Connections for replication can run SQL too, and have a limit of their own.
has_connected=false
for connection in dbname=postgres 'dbname=template1 replication=database' dbname=template1; do
	warnings=$(query_warnings "$connection") && has_connected=true && break
done
[ -z "$warnings" ] || warn "$warnings"
$has_connected || warn_of_refusal

[ ! -e /tmp/orch-setup-failed ] || warn "database $(cat /tmp/orch-setup-failed) may lack its owner or its extensions
to see why, and to try again, run \`$exec sh /opt/orch/setup.sh\`"
exit 0
