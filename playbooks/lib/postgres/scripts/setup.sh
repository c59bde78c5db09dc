# shellcheck shell=sh source-path=SCRIPTDIR
# Creates what `databases` and `extensions` declare, and sets the owners' passwords. It runs whenever a server starts as
# the primary, never drops anything, and can be repeated after a failure.
#
#   ORCH_PG_DATABASES   a word DATABASE:OWNER:PASSWORD_FILE for each database
#   ORCH_PG_EXTENSIONS  the names for CREATE EXTENSION
here=${0%/*}
. "$here/common.sh"
as_superuser
export PGOPTIONS="$PGOPTIONS -c lock_timeout=5s"

# create DATABASE OWNER PASSWORD_FILE creates what is missing, and sets the password. It copies template0, because
# template1 may have connections, or collations that have changed.
create() {
	sql -d template1 -v db="$1" -v owner="$2" -v file="$3" <<'END'
\set password `cat :'file'`
-- psql ignores a command that fails, and an empty password would remove the one that the owner has.
SELECT :'password' = '' AS is_unread \gset
\if :is_unread
	DO 'BEGIN RAISE $$cannot read the password of the owner$$; END';
\endif
SELECT format('CREATE ROLE %I', :'owner') WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = :'owner') \gexec
ALTER ROLE :"owner" LOGIN PASSWORD :'password';
SELECT format('CREATE DATABASE %I TEMPLATE template0', :'db'), format('REVOKE ALL ON DATABASE %I FROM PUBLIC', :'db')
	WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = :'db') \gexec
END
}

# extend DATABASE creates the extensions.
extend() {
	for extension in $ORCH_PG_EXTENSIONS; do
		PGDATABASE=$1 sql -c 'SET search_path = public' -c "CREATE EXTENSION IF NOT EXISTS \"$extension\" CASCADE" ||
			return
	done
}

# set_up DATABASE OWNER PASSWORD_FILE
set_up() {
	create "$1" "$2" "$3" || return
	sql -d "$1" -v owner="$2" -f "$here/hand-over.sql" || return
	extend "$1"
}

failed=
for entry in $ORCH_PG_DATABASES; do
	IFS=: read -r database owner file <<END
$entry
END
	set_up "$database" "$owner" "$file" || failed=$database
done
if [ -z "$ORCH_PG_DATABASES" ]; then
	extend "$POSTGRES_DB" || failed=$POSTGRES_DB
fi

if [ -n "$failed" ]; then
	printf '%s\n' "$failed" >/tmp/orch-setup-failed # for check.sh
	refuse "Cannot set up database $failed; PostgreSQL's message is above."
fi
rm -f /tmp/orch-setup-failed
