-- Closes a few of a superuser's idle connections, and returns how many. Their clients may fail, so only run this after
-- a backup or Patroni has been refused. It only touches the role with the most connections, and no session that holds
-- an advisory lock or has changes to commit.
--
-- A dump needs two connections, so with that many free, the refusal had another cause. Otherwise this frees two more,
-- for the checks. Their own connections don't count, because they are about to end.
WITH clients AS (
	SELECT * FROM pg_stat_activity WHERE backend_type = 'client backend'
		AND application_name NOT IN ('orch', 'orch_archive')
), room AS (
	SELECT current_setting('max_connections')::int - count(*) AS free, mode() WITHIN GROUP (ORDER BY usesysid) AS most
	FROM clients
)
SELECT count(pg_terminate_backend(pid)) FROM (
	SELECT pid FROM clients, room
	WHERE free < 2 AND usesysid = most AND (SELECT rolsuper FROM pg_roles WHERE oid = most)
		AND client_addr IS NOT NULL AND application_name !~ '^pg_(dump|dumpall|restore|rewind)$'
		AND (state = 'idle' AND state_change < now() - interval '3 s'
			OR state ~ '^idle in' AND backend_xid IS NULL AND state_change < now() - interval '1 min')
		AND pid NOT IN (SELECT pid FROM pg_locks WHERE locktype = 'advisory' AND pid IS NOT NULL)
	ORDER BY state_change LIMIT (SELECT greatest(4 - free, 0) FROM room)
) AS idle
