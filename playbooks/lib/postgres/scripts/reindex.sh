# shellcheck shell=sh source-path=SCRIPTDIR
# Rebuilds the indexes that depend on collations which have changed, and then records the new versions. Each index locks
# its table meanwhile. See "Notes" in https://www.postgresql.org/docs/current/sql-altercollation.html.
set -e
. "${0%/*}/common.sh"
as_superuser
export PGOPTIONS="$PGOPTIONS -c synchronous_commit=on"

[ "$(sql -d template1 -c 'SELECT pg_is_in_recovery()')" = f ] ||
	refuse "This server is a standby: run the command on the primary, with \`orch exec --role primary\`."

databases=$(sql -d template1 -c 'SELECT datname FROM pg_database WHERE datallowconn ORDER BY 1')
printf '%s\n' "$databases" | while IFS= read -r database; do
	echo "Rebuilding the indexes of database $database."
	# An expression or a condition may compare text, whatever the type of the index.
	PGDATABASE=$database sql <<'END' || refuse "If rows have become duplicates, remove them, and run this again."
SELECT format('REINDEX INDEX %s', indexrelid::regclass) FROM pg_index JOIN pg_class c ON c.oid = indexrelid
	WHERE relkind = 'i' AND relpersistence <> 't' AND indisvalid AND (indexprs IS NOT NULL OR indpred IS NOT NULL OR
		EXISTS (SELECT FROM pg_collation WHERE oid = ANY (indcollation) AND collname NOT IN ('C', 'POSIX'))) \gexec
SELECT format('ALTER COLLATION %s REFRESH VERSION', oid::regcollation) FROM pg_collation
	WHERE CASE WHEN collversion IS NOT NULL AND (oid >= 16384 OR oid IN (
			SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass) OR
			collcollate = (SELECT datcollate FROM pg_database WHERE datname = current_database()))
		THEN collversion <> pg_collation_actual_version(oid) END \gexec
SELECT format('ALTER DATABASE %I REFRESH COLLATION VERSION', datname) FROM pg_database d
	WHERE datname = current_database() AND to_jsonb(d) ->> 'datcollversion' IS NOT NULL \gexec
END
done
echo 'All indexes match the collations of this image.'
