-- Gives the current database to the role :owner, with all that its previous owner has in it. REASSIGN OWNED refuses the
-- role that initdb has created, and would also take its other databases. The database itself comes last, so an attempt
-- that was interrupted is repeated, and what a superuser creates afterward remains its own.
SELECT datname AS db, datdba AS previous, rolname AS previous_name, rolname = :'owner' AS is_done, rolsuper AS is_free
	FROM pg_database JOIN pg_roles r ON r.oid = datdba WHERE datname = current_database() \gset
\if :is_done
	\quit
\elif :is_free
\else
	\warn 'Database' :db 'belongs to' :previous_name 'instead of' :owner'. Give it to that role or to a superuser.'
	DO 'BEGIN RAISE $$the database belongs to another role$$; END';
\endif

-- Built-in objects have ids below 16384. Parts of an extension or of another object have no owner of their own.
SELECT format('ALTER %s %s OWNER TO %I', CASE type
		WHEN 'composite type' THEN 'type' WHEN 'statistics object' THEN 'statistics' ELSE type END, identity, :'owner')
FROM (
	SELECT tableoid, oid, nspowner FROM pg_namespace WHERE nspname !~ '^pg_'
	UNION ALL SELECT tableoid, oid, relowner FROM pg_class
		WHERE relkind IN ('r', 'p', 'v', 'm', 'S', 'f') AND relpersistence <> 't'
	UNION ALL SELECT tableoid, oid, typowner FROM pg_type
	UNION ALL SELECT tableoid, oid, proowner FROM pg_proc
	UNION ALL SELECT tableoid, oid, oprowner FROM pg_operator
	UNION ALL SELECT tableoid, oid, opcowner FROM pg_opclass
	UNION ALL SELECT tableoid, oid, opfowner FROM pg_opfamily
	UNION ALL SELECT tableoid, oid, collowner FROM pg_collation
	UNION ALL SELECT tableoid, oid, conowner FROM pg_conversion
	UNION ALL SELECT tableoid, oid, stxowner FROM pg_statistic_ext
	UNION ALL SELECT tableoid, oid, cfgowner FROM pg_ts_config
	UNION ALL SELECT tableoid, oid, dictowner FROM pg_ts_dict
	UNION ALL SELECT 'pg_largeobject'::regclass, oid, lomowner FROM pg_largeobject_metadata
) AS object (class, id, owner), pg_identify_object(class, id, 0)
WHERE owner = :previous AND (id >= 16384 OR type IN ('schema', 'large object') AND identity <> 'information_schema')
	AND coalesce(schema, '') !~ '^pg_' AND NOT EXISTS (
		SELECT FROM pg_depend WHERE classid = class AND objid = id AND objsubid = 0
			AND (deptype IN ('e', 'i') OR deptype = 'a' AND type = 'sequence'))
\gexec

-- The roles that could connect keep that right, except for the owners of other databases.
SELECT format('GRANT CONNECT, TEMPORARY ON DATABASE %I TO %I', :'db', rolname) FROM pg_roles r
	WHERE rolcanlogin AND NOT rolsuper AND has_database_privilege('public', :'db', 'CONNECT')
		AND NOT EXISTS (SELECT FROM pg_database WHERE datdba = r.oid) \gexec
REVOKE ALL ON DATABASE :"db" FROM PUBLIC;
ALTER DATABASE :"db" OWNER TO :"owner";
