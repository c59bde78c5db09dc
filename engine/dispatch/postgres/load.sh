# shellcheck shell=sh
export PGOPTIONS="$PGOPTIONS -c default_transaction_read_only=off" # it overrides the settings of databases and roles
await_server
sql </dev/null 2>/dev/null || sql -d template1 -c 'CREATE DATABASE postgres' </dev/null # an init script may drop it

# A dump from another stack has that stack's passwords. These commands restore the task's own to the roles that remain.
passwords=
[ "$KEEP_PASSWORDS" != true ] || passwords=$(
	sql <<'END'
SELECT format('SELECT %L FROM pg_roles WHERE rolname = %L %sgexec',
	format('ALTER ROLE %I PASSWORD %L', rolname, rolpassword), rolname, chr(92)) FROM pg_authid WHERE rolcanlogin;
END
)

# This removes what init scripts have created. The dump can't: it drops roles while they still have objects in postgres
# and template1, fails to drop templates, and doesn't know what was dropped before it was made. Databases that allow no
# connections stay, as no dump has them.
others="FROM pg_roles WHERE oid <> 10 AND rolname !~ '^pg_' AND rolname <> session_user"
first=$(
	sql <<END
SELECT CASE WHEN current_setting('server_version_num')::int >= 130000 THEN '(FORCE)' ELSE '' END AS force \gset
SELECT format('ALTER DATABASE %I IS_TEMPLATE false', datname), format('DROP DATABASE %I %s', datname, :'force')
	FROM pg_database WHERE datname = 'template1' OR datallowconn AND datname NOT IN ('postgres', 'template0') \gexec
CREATE DATABASE template1 TEMPLATE template0 IS_TEMPLATE true;
\connect template1
DROP DATABASE postgres :force;
CREATE DATABASE postgres;
SELECT format('REASSIGN OWNED BY %I TO SESSION_USER; DROP OWNED BY %1\$I CASCADE', rolname) $others \gexec
SELECT format('DROP ROLE %I', rolname) $others \gexec
SELECT rolname FROM pg_roles WHERE oid = 10;
END
)

# A dump drops and creates all roles before its first \connect, which fails for the one that loads it and for the one
# that initdb has created. Those lines are left out, so that any other error can stop the load. The user's password is
# set last, as the task may have a newer one. The last query shows that psql has got all of its input.
script() {
	own=
	while IFS= read -r line; do
		case $line in
		"DROP ROLE IF EXISTS \"$PGUSER\";" | "CREATE ROLE \"$PGUSER\";") ;;
		"DROP ROLE IF EXISTS \"$first\";" | "CREATE ROLE \"$first\";") ;;
		"ALTER ROLE \"$PGUSER\" WITH "*) own=$line ;;
		'\connect '*)
			printf '%s\n' "$line"
			cat && printf '%s\n' "CHECKPOINT; $own" "$passwords" "SELECT 'all is loaded';"
			return
			;;
		*) printf '%s\n' "$line" ;;
		esac
	done
}
said=$(script | sql)
case $said in *'all is loaded') ;; *) echo 'the dump is incomplete' >&2; exit 1 ;; esac
