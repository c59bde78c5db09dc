# shellcheck shell=sh
# Creates an image of this machine's Redis that starts like the official one: see docker-entrypoint.sh and the
# Dockerfiles in https://github.com/redis/docker-library-redis, for 8.6, which has no VOLUME. It lacks the modules.
# $1 the image's name
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
chmod 755 "$root"
programs=$(for name in busybox setpriv redis-server redis-cli; do command -v $name; done)
# shellcheck disable=SC2046,SC2086 # lists of paths without spaces
cp -L --parents $programs $(ldd $programs 2>/dev/null | grep -o '/[^ ]* (' | tr -d '(' | sort -u) "$root"
mkdir -p "$root/bin"
install -d -o 999 -g 999 "$root/data"
for applet in sh id chown find sleep; do ln -s "$(command -v busybox)" "$root/bin/$applet"; done
cat >"$root/bin/docker-entrypoint.sh" <<'END'
#!/bin/sh -e
umask 077
[ "$1:$(id -u)" = redis-server:0 ] || exec "$@"
# A folder with any other file keeps its owner.
others=$(find . -mindepth 1 -maxdepth 1 ! -name '*.rdb' ! -name appendonlydir)
[ -n "$others" ] || chown -R 999 .
exec setpriv --reuid 999 --regid 999 --clear-groups "$@"
END
chmod 755 "$root/bin/docker-entrypoint.sh"
tar -C "$root" -c . | docker import -c 'ENV PATH=/usr/bin:/bin' -c 'ENTRYPOINT ["docker-entrypoint.sh"]' \
	-c 'CMD ["redis-server"]' -c 'WORKDIR /data' - "$1"
