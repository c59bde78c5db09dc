-- Closes a few of a superuser's idle connections once they have used up the reserve, which is all that lets backups,
-- psql and Patroni in. It only touches the role with the most connections, and no session that holds an advisory lock
-- or has changes to commit. It returns how many it has closed.
WITH clients AS (
	SELECT * FROM pg_stat_activity WHERE backend_type = 'client backend'
), room AS (
	SELECT current_setting('max_connections')::int - count(*) AS free, mode() WITHIN GROUP (ORDER BY usesysid) AS most
	FROM clients
)
SELECT count(pg_terminate_backend(pid)) FROM (
	SELECT pid FROM clients, room
	WHERE free < 3 AND usesysid = most AND (SELECT rolsuper FROM pg_roles WHERE oid = most)
		AND client_addr IS NOT NULL AND application_name !~ '^pg_(dump|dumpall|restore|rewind)$'
		AND (state = 'idle' AND state_change < now() - interval '3 s'
			OR state ~ '^idle in' AND backend_xid IS NULL AND state_change < now() - interval '1 min')
		AND pid NOT IN (SELECT pid FROM pg_locks WHERE locktype = 'advisory' AND pid IS NOT NULL)
	ORDER BY state_change LIMIT (SELECT greatest(5 - free, 0) FROM room)
) AS idle
