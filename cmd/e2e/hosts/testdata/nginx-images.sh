#!/bin/sh
# Creates stand-ins for the official nginx:1.30 and nginx:1.31 in the Docker of $DOCKER_HOST, from the packages of
# Debian 13. They follow stable/debian/Dockerfile in https://github.com/nginx/docker-nginx, at 0d7f438.
# The first run needs root and the mirror of this machine's apt; later ones use its cached result.
set -eu
# shellcheck source-path=SCRIPTDIR source=debian13-image.sh
. "$(dirname "$0")/debian13-image.sh"

nginx() {
	unpack nginx
	echo 'nginx:x:101:101::/nonexistent:/bin/false' >>"$root/etc/passwd"
	echo 'nginx:x:101:' >>"$root/etc/group"
	ln -s /dev/stdout "$root/var/log/nginx/access.log"
	echo 'user nginx; events {} http { include conf.d/*.conf; }' >"$root/etc/nginx/nginx.conf"
	echo 'server { listen 80; root /usr/share/nginx/html; }' >"$root/etc/nginx/conf.d/default.conf"
	install -m 755 /dev/stdin "$root/usr/local/bin/docker-entrypoint.sh" <<'END'
#!/bin/sh
exec "$@"
END
}

create nginx 1.30 -c 'EXPOSE 80' -c 'CMD ["nginx", "-g", "daemon off;"]'
set_stop_signal nginx:1.30 SIGQUIT
docker tag nginx:1.30 nginx:1.31
