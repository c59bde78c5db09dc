# shellcheck shell=sh
# Creates an image of this machine's PostgreSQL that starts like the official one: see docker-entrypoint.sh and
# Dockerfile-debian.template in https://github.com/docker-library/postgres, at 6edb0a8c.
# $1 the image's name; $2 PostgreSQL's folder, such as /usr/lib/postgresql/15; $3 "18" for the folders of that version
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
chmod 755 "$root"
data=/var/lib/postgresql/data volume=/var/lib/postgresql/data
[ "$3" != 18 ] || data=/var/lib/postgresql/${2##*/}/docker volume=/var/lib/postgresql
programs="$(command -v busybox) $(command -v setpriv) $2/lib/plpgsql.so $2/lib/dict_snowball.so"
for name in postgres initdb pg_ctl psql pg_dump pg_dumpall pg_isready createdb vacuumdb; do
	programs="$programs $2/bin/$name"
done
# shellcheck disable=SC2046,SC2086 # lists of paths without spaces
cp -RL --parents $programs $(ldd $programs 2>/dev/null | grep -o '/[^ ]* (' | tr -d '(' | sort -u) \
	"/usr/share/postgresql/${2##*/}" /usr/share/zoneinfo/UTC "$root"
mkdir -p "$root/bin" "$root/etc" "$root/var/run"
install -d -o 999 -g 999 -m 1777 "$root/tmp" "$root/var/run/postgresql" "$root/var/lib/postgresql" "$root$volume"
for applet in sh id cat chown chmod df mkdir rm sed sleep; do ln -s "$(command -v busybox)" "$root/bin/$applet"; done
printf 'root:x:0:0::/:/bin/sh\npostgres:x:999:999::/tmp:/bin/sh\n' >"$root/etc/passwd"
cat >"$root/entrypoint" <<'END'
#!/bin/sh -e
case $1 in -*) set -- postgres "$@" ;; esac
[ "$1" = postgres ] || exec "$@"
# Root reads the files, and only the server gets their values: a command in the container sees the names of the files.
for name in POSTGRES_USER POSTGRES_PASSWORD POSTGRES_DB POSTGRES_INITDB_ARGS; do
	eval "file=\$${name}_FILE"
	[ -z "$file" ] || export "$name=$(cat "$file")"
	unset "${name}_FILE"
done
if [ "$(id -u)" = 0 ]; then
	mkdir -p "$PGDATA"
	chown -R 999 "$PGDATA"
	chmod 700 "$PGDATA"
	exec setpriv --reuid 999 --regid 999 --clear-groups "$0" "$@"
fi
if [ ! -s "$PGDATA/PG_VERSION" ]; then
	if [ -z "$POSTGRES_PASSWORD" ]; then
		echo 'Error: Database is uninitialized and superuser password is not specified.' >&2
		exit 1
	fi
	export PGUSER="${POSTGRES_USER:-postgres}" PGPASSWORD="$POSTGRES_PASSWORD"
	export PGDATABASE="${POSTGRES_DB:-$PGUSER}"
	echo "$PGPASSWORD" | initdb --encoding UTF8 -U "$PGUSER" --pwfile /proc/self/fd/0 --no-sync $POSTGRES_INITDB_ARGS
	echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
	printf "listen_addresses = '*'\njit = off\n" >>"$PGDATA/postgresql.conf"
	pg_ctl start -o "-c listen_addresses= -p 5432" # the temporary server
	[ "$PGDATABASE" = postgres ] || psql -d postgres -c "CREATE DATABASE \"$PGDATABASE\""
	for file in /docker-entrypoint-initdb.d/*; do
		case $file in
		*.sh) . "$file" ;;
		*.sql) psql -v ON_ERROR_STOP=1 -f "$file" ;;
		esac
	done
	pg_ctl stop
fi
exec "$@"
END
chmod 755 "$root/entrypoint"
ln -s /entrypoint "$root/bin/docker-entrypoint.sh"
tar -C "$root" -c . | docker import -c "ENV PATH=$2/bin:/usr/bin:/bin PG_MAJOR=${2##*/} PGDATA=$data" \
	-c 'ENTRYPOINT ["/entrypoint"]' -c 'CMD ["postgres"]' -c "VOLUME $volume" - "$1"
printf 'FROM %s\nSTOPSIGNAL SIGINT\n' "$1" | docker build -t "$1" - # an import can't set this
