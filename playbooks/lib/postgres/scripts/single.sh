# shellcheck shell=sh source-path=SCRIPTDIR
# Starts a single server through the entrypoint of the official image. That would create an empty database beside data
# that it doesn't expect, and only reads the password when it creates one. The arguments are those of postgres.
set -e
. "${0%/*}/common.sh"
. "${0%/*}/private.sh"

[ ! -e "$VOLUME_FOLDER/member" ] || refuse "This volume belongs to one of three instances, so it may lack the newest" \
	"commits. Deploy instances = 3 again, or fill it from a backup with \`orch volume restore\`."
for other in "$VOLUME_FOLDER/PG_VERSION" "$VOLUME_FOLDER"/*/PG_VERSION "$VOLUME_FOLDER"/*/docker/PG_VERSION; do
	[ ! -e "$other" ] || [ -e "$PGDATA/PG_VERSION" ] || refuse "This volume has a database in ${other%/*}, but" \
		"postgres() uses $PGDATA. Move the files there, or fill the volume from a dump with \`orch volume restore\`."
done

# set_password PASSWORD DATABASE OPTIONS... gives the user a password, which is escaped for SQL, while no server runs.
set_password() (
	escaped=$1 database=$2
	shift 2
	# shellcheck disable=SC2086 # a list of options
	printf "ALTER ROLE \"%s\" PASSWORD E'%s'\n" "$POSTGRES_USER" "$escaped" |
		postgres --single "$@" $SESSION_OPTIONS -c exit_on_error=on "$database" >/dev/null
)

refuse_password() {
	! is_disk_full || refuse "The disk of this volume is full: free some space on its node, or enlarge the disk."
	refuse "Cannot set the password of $POSTGRES_USER in database $POSTGRES_DB. If you have changed user," \
		"database or settings in postgres(), change them back: users and databases are only created once."
}

# The file "database" has the name of the last start. If that database is missing, it was dropped, and check.sh reports
# it. If another one is missing, the playbook has changed.
previous=''
if [ -e "$VOLUME_FOLDER/database" ]; then
	previous=$(cat "$VOLUME_FOLDER/database")
fi

if [ -s "$PGDATA/PG_VERSION" ]; then
	read -r version <"$PGDATA/PG_VERSION"
	# Not every image sets PG_MAJOR.
	banner=$(postgres -V) || refuse "The image's postgres doesn't run: use another image. The data is unchanged."
	installed=$(echo "$banner" | sed 's/[^0-9]*\([0-9]*\).*/\1/')
	[ "$version" = "$installed" ] || refuse "The data is from PostgreSQL $version, which version $installed can't" \
		"read. Deploy version = $version again, or fill the volume from a backup with \`orch volume restore\`."
	# Read it here, because `set -e` has no effect within the condition below.
	password=$(sed "s/[\\\\']/&&/g" "$POSTGRES_PASSWORD_FILE")
	chmod 700 "$PGDATA"
	rm -f "$PGDATA/postmaster.pid" # its id is from another container, and may belong to any process in this one
	if ! set_password "$password" "$POSTGRES_DB" "$@"; then
		if [ -n "$previous" ] && [ "$previous" != "$POSTGRES_DB" ]; then
			refuse_password # the playbook names another database than before
		fi
		set_password "$password" template1 "$@" || refuse_password # the database may have been dropped
	fi
fi
if [ "$previous" != "$POSTGRES_DB" ]; then
	printf '%s\n' "$POSTGRES_DB" >"$VOLUME_FOLDER/database" || : # the server can run without this file
fi

if [ -n "$ORCH_PG_DATABASES$ORCH_PG_EXTENSIONS" ]; then
	start_privately "$@"
	sh "${0%/*}/setup.sh" || : # check.sh reports a failure, and the other databases may work
	stop_privately
fi
[ $$ = 1 ] || exec docker-entrypoint.sh postgres "$@"

# The first process inherits the orphans of checks and of `orch exec`. PostgreSQL would take the end of one for a crash,
# and close all connections.
set +e
docker-entrypoint.sh postgres "$@" &
server=$!
trap 'stop_postgres $server; exit 0' INT TERM
wait $server
