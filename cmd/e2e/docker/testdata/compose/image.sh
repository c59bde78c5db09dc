#!/bin/sh
# image.sh TAG makes an image of this host's BusyBox, Redis and PostgreSQL, as no registry may be reachable.
set -eu
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
chmod 755 "$root"
for pg in /usr/lib/postgresql/*; do :; done
programs="$(command -v busybox) $(command -v redis-server) $(command -v redis-cli) $pg/bin/postgres $pg/bin/initdb
	$pg/bin/psql $pg/bin/pg_isready $pg/lib/plpgsql.so $pg/lib/dict_snowball.so"
# shellcheck disable=SC2046,SC2086 # lists of paths without spaces
cp -RL --parents $programs $(ldd $programs 2>/dev/null | grep -o '/[^ ]* (' | tr -d '(' | sort -u) \
	"/usr/share/postgresql/${pg##*/}" /usr/share/zoneinfo/UTC "$root"
mkdir -p "$root/bin" "$root/etc"
mkdir -m 1777 "$root/tmp" "$root/data"
for name in $(busybox --list); do
	[ -e "$root/bin/$name" ] || ln -s "$(command -v busybox)" "$root/bin/$name"
done
printf 'root:x:0:0::/:/bin/sh\npostgres:x:70:70::/tmp:/bin/sh\n' >"$root/etc/passwd"
tar -C "$root" -c . | docker import -c "ENV PATH=$pg/bin:/usr/bin:/bin" - "$1"
