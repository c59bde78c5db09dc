# shellcheck shell=sh
# Starts a single server through the entrypoint of the official image. That would create an empty database beside data
# that it doesn't expect, and only reads the password when it creates one. The arguments are those of postgres.
set -e
volume=${PGDATA%/*}
refuse() {
	echo "$*" >&2
	exit 1
}

[ ! -e "$volume/member" ] || refuse "This volume belongs to one of three instances, so it may lack the newest" \
	"commits. Deploy instances = 3 again, or fill it from a backup with \`orch volume restore\`."
for other in "$volume/PG_VERSION" "$volume"/*/PG_VERSION "$volume"/*/docker/PG_VERSION; do
	[ ! -e "$other" ] || [ -e "$PGDATA/PG_VERSION" ] || refuse "This volume has a database in ${other%/*}, but" \
		"postgres() uses $PGDATA. Move the files there, or fill the volume from a dump with \`orch volume restore\`."
done

if [ -s "$PGDATA/PG_VERSION" ]; then
	read -r version <"$PGDATA/PG_VERSION"
	[ "$version" = "$PG_MAJOR" ] || refuse "The data is from PostgreSQL $version, which version $PG_MAJOR can't" \
		"read. Deploy version = $version again, or fill the volume from a backup with \`orch volume restore\`."
	password=$(sed "s/[\\\\']/&&/g" "$POSTGRES_PASSWORD_FILE")
	chmod 700 "$PGDATA"
	printf "ALTER ROLE \"%s\" PASSWORD E'%s'\n" "$POSTGRES_USER" "$password" |
		postgres --single "$@" -c exit_on_error=on -c default_transaction_read_only=off -c log_statement=none \
			-c log_min_duration_statement=-1 -c log_min_error_statement=panic -c synchronous_commit=local \
			"$POSTGRES_DB" >/dev/null ||
		refuse "Cannot set the password of $POSTGRES_USER in database $POSTGRES_DB. If you have changed user," \
			"database or settings in postgres(), change them back: users and databases are only created once."
fi
exec docker-entrypoint.sh postgres "$@"
