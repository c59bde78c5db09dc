-- Prints a problem and its advice for each thing that is wrong, the most urgent first. :exec starts the command that
-- runs something in this task, and :db is the database of postgres().
SELECT format(E'PostgreSQL is running out of connections: it allows %s, and role %s has most of them\n'
		'fix the application that leaks them, shrink its pool, or raise max_connections; '
		'`%s psql replication=database` still gets in',
		current_setting('max_connections'), mode() WITHIN GROUP (ORDER BY usename), :'exec')
	FROM pg_stat_activity WHERE backend_type = 'client backend'
	HAVING count(*) >= current_setting('max_connections')::int * 0.75 AND current_setting('max_connections')::int -
		count(*) <= greatest(current_setting('superuser_reserved_connections')::int, 5) + 1;

SELECT format(E'database %s does not exist\nrestore a backup with `orch volume restore`, '
		'or create an empty one with `%s createdb`', :'db', :'exec')
	WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = :'db');

-- PostgreSQL 14 records no version for a database's collation, but initdb has imported the same locale with one.
SELECT NOT pg_is_in_recovery() AS is_primary, CASE WHEN current_setting('server_version_num')::int >= 150000
	THEN 'SELECT datname, datcollversion, pg_database_collation_actual_version(oid) FROM pg_database WHERE datallowconn'
	ELSE 'SELECT datname, collversion, pg_collation_actual_version(c.oid) FROM pg_database JOIN pg_collation c
		ON collprovider = ''c'' AND collcollate = datcollate WHERE datname = current_database()'
	END AS collations \gset
\if :is_primary
SELECT format(E'this image sorts text by other collations (%s) than the indexes were built with (%s), '
		'so queries may miss rows\nrebuild the indexes with `%s sh /opt/orch/reindex.sh`',
		actual, recorded, :'exec')
	FROM (:collations) AS versions (datname, recorded, actual) WHERE recorded <> actual ORDER BY datname LIMIT 1;
\endif
