#!/bin/sh
# Creates a stand-in for the official postgres:17 in the Docker of $DOCKER_HOST, from the packages of Debian 13. It also
# has those that the Dockerfile of @orch//postgres.star would install, because test hosts can't reach a mirror.
# The entrypoint follows docker-entrypoint.sh in https://github.com/docker-library/postgres, at 6edb0a8c.
# $1 the image's name; $2 further packages. The first run needs root and the mirror of this machine's apt; later ones
# use its cached result.
set -eu
image=${1:?usage: postgres-patroni-image.sh IMAGE [PACKAGES]}
more=${2:-}
# shellcheck source-path=SCRIPTDIR source=../../../internal/testhosts/scripts/apt.sh
. "$(dirname "$0")/../../../internal/testhosts/scripts/apt.sh"
archive=$cache/postgres-patroni-$(echo "$more" | cat "$0" - | sha256sum | cut -c1-12).tar
root=$work/root

download() {
	prepare_apt trixie
	# shellcheck disable=SC2086 # a list of names
	packages=$(apt -s install postgresql-17 patroni python3-etcd python3-psycopg2 etcd-server $more \
		bash dash coreutils findutils grep gzip sed tar zstd util-linux libc-bin | awk '/^Inst / { print $2 }' |
		grep -Ev '^(libllvm|libz3|perl|libperl|locales|dpkg|debconf|systemd|libsystemd-shared|postgresql-.*common)')
	# shellcheck disable=SC2086 # a list of names
	(cd "$work/debs" && apt download $packages)
}

unpack() {
	mkdir -p "$root/usr/bin" "$root/usr/sbin" "$root/usr/lib" "$root/usr/lib64" "$root/run" "$root/var"
	for dir in bin sbin lib lib64; do ln -s "usr/$dir" "$root/$dir"; done
	ln -s /run "$root/var/run"
	for deb in "$work"/debs/*.deb; do
		dpkg-deb --fsys-tarfile "$deb" | tar -C "$root" -x --keep-directory-symlink --exclude ./usr/share/doc \
			--exclude ./usr/share/man --exclude ./usr/share/locale --exclude ./usr/share/info --exclude gconv \
			--exclude bitcode --exclude 'llvmjit*' --exclude ./usr/share/postgresql/17/man
	done
	# These stand in for update-alternatives.
	for file in "$root"/usr/share/postgresql/17/extension/*-3.control; do
		[ ! -e "$file" ] || ln -s "${file##*/}" "${file%-3.control}.control"
	done
	for file in "$root"/usr/lib/*/blas/* "$root"/usr/lib/*/lapack/*; do
		[ ! -e "$file" ] || ln -sr "$file" "${file%/*/*}"
	done
	install -d -o 999 -g 999 -m 1777 "$root/tmp" "$root/run/postgresql" "$root/var/lib/postgresql" \
		"$root/var/lib/postgresql/data"
	printf 'root:x:0:0::/:/bin/sh\npostgres:x:999:999::/var/lib/postgresql:/bin/sh\n' >"$root/etc/passwd"
	printf 'root:x:0:\npostgres:x:999:\n' >"$root/etc/group"
	cp -R "$root/usr/lib/locale/C.utf8" "$root/usr/lib/locale/en_US.utf8" # the official image's LANG
	printf "listen_addresses = '*'\njit = off\n" >>"$root/usr/share/postgresql/17/postgresql.conf.sample"
	chroot "$root" python3 -c 'import patroni.__main__, patroni.api, patroni.config, patroni.dcs.etcd3, patroni.ha
import patroni.postgresql, psycopg2, http.server, urllib.request' # compiles them
	install -D -m 755 /dev/stdin "$root/usr/local/bin/docker-entrypoint.sh" <<'END'
#!/bin/sh -e
case $1 in -*) set -- postgres "$@" ;; esac
[ "$1" = postgres ] || exec "$@"
for name in POSTGRES_USER POSTGRES_PASSWORD POSTGRES_DB POSTGRES_INITDB_ARGS; do
	eval "file=\$${name}_FILE"
	[ -z "$file" ] || export "$name=$(cat "$file")"
	unset "${name}_FILE"
done
mkdir -p "$PGDATA"
chmod 700 "$PGDATA" || :
if [ "$(id -u)" = 0 ]; then
	find "$PGDATA" ! -user postgres -exec chown postgres {} +
	exec setpriv --reuid 999 --regid 999 --clear-groups "$0" "$@"
fi
if [ ! -s "$PGDATA/PG_VERSION" ]; then
	user=${POSTGRES_USER:-postgres}
	database=${POSTGRES_DB:-$user}
	echo "${POSTGRES_PASSWORD:?}" | initdb -U "$user" --pwfile /proc/self/fd/0 --no-sync $POSTGRES_INITDB_ARGS
	echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
	pg_ctl start -o "-c listen_addresses= -p 5432" # the temporary server
	[ "$database" = postgres ] || echo 'CREATE DATABASE :"db"' | psql -U "$user" -d postgres -v db="$database"
	for file in /docker-entrypoint-initdb.d/*; do
		case $file in
		*.sh) if [ -x "$file" ]; then "$file"; else . "$file"; fi ;;
		*.sql) psql -U "$user" -d "$database" -v ON_ERROR_STOP=1 -f "$file" ;;
		esac
	done
	pg_ctl stop
fi
exec "$@"
END
}

if [ ! -f "$archive" ]; then
	download
	unpack
	tar -C "$root" -cf "$archive.$$" .
	mv "$archive.$$" "$archive"
fi
docker import -c 'ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin:/usr/lib/postgresql/17/bin LANG=en_US.utf8' \
	-c 'ENV PG_MAJOR=17 PGDATA=/var/lib/postgresql/data' -c 'VOLUME /var/lib/postgresql/data' \
	-c 'ENTRYPOINT ["docker-entrypoint.sh"]' -c 'CMD ["postgres"]' "$archive" "$image"
printf 'FROM %s\nSTOPSIGNAL SIGINT\n' "$image" | docker build -q -t "$image" - # an import can't set this
