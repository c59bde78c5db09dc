#!/bin/sh
# Creates stand-ins for the official mariadb:11.8 and wordpress:7 in the Docker of $DOCKER_HOST, from the packages of
# Debian 13. They follow the Dockerfiles and entrypoints in https://github.com/MariaDB/mariadb-docker, at 1b6429b, and
# in https://github.com/docker-library/wordpress, at bf223d1c2. The WordPress inside is Debian's, which is older.
# The first run needs root and the mirror of this machine's apt; later ones use its cached result.
set -eu
# shellcheck source-path=SCRIPTDIR source=debian13-image.sh
. "$(dirname "$0")/debian13-image.sh"

mariadb() {
	unpack mariadb-server util-linux # each Ubuntu has util-linux, with flock
	install -d -o 999 -g 999 -m 1777 "$root/run/mysqld"
	install -d -o 999 -g 999 "$root/var/lib/mysql" && mkdir "$root/docker-entrypoint-initdb.d"
	ln -sf mariadb.cnf "$root/etc/mysql/my.cnf"
	sed -Ei 's/^(bind-address|log|user\s)/#&/' "$root"/etc/mysql/mariadb.conf.d/*.cnf
	printf '[mariadb]\nhost-cache-size=0\nskip-name-resolve\n' >"$root/etc/mysql/mariadb.conf.d/05-skipcache.cnf"
	install -m 755 /dev/stdin "$root/usr/local/bin/docker-entrypoint.sh" <<'END'
#!/bin/sh -e
case $1 in -*) set -- mariadbd "$@" ;; esac
[ "$1" = mariadbd ] || exec "$@"
if [ "$(id -u)" = 0 ]; then
	find /var/lib/mysql ! -user mysql -exec chown mysql: {} +
	exec chroot --userspec mysql:mysql --skip-chdir / "$0" "$@"
fi
shift
mariadbd "$@" --verbose --help >/dev/null
if [ ! -d /var/lib/mysql/mysql ]; then
	[ -z "$MARIADB_PASSWORD_FILE" ] || MARIADB_PASSWORD=$(cat "$MARIADB_PASSWORD_FILE")
	mariadb-install-db --datadir=/var/lib/mysql --rpm --auth-root-authentication-method=normal "$@" \
		--cross-bootstrap --skip-test-db
	mariadbd "$@" --skip-networking & # the temporary server
	until mariadb -uroot -e 'SELECT 1' >/dev/null 2>&1; do kill -0 $! && sleep 0.2; done
	mariadb -uroot <<SQL
DROP USER IF EXISTS root@'127.0.0.1', root@'::1';
SET PASSWORD FOR root@localhost = PASSWORD('${MARIADB_ROOT_PASSWORD:?}');
CREATE DATABASE IF NOT EXISTS \`${MARIADB_DATABASE:?}\`;
CREATE USER '${MARIADB_USER:?}'@'%' IDENTIFIED BY '$MARIADB_PASSWORD';
GRANT ALL ON \`$MARIADB_DATABASE\`.* TO '$MARIADB_USER'@'%';
SQL
	for file in /docker-entrypoint-initdb.d/*.sql; do
		[ ! -f "$file" ] || MYSQL_PWD=$MARIADB_ROOT_PASSWORD mariadb -uroot "$MARIADB_DATABASE" <"$file"
	done
	kill $! && wait $!
fi
exec mariadbd "$@"
END
}

wordpress() {
	unpack wordpress wordpress-theme-twentytwentyfive apache2 libapache2-mod-php php-cli php-mysql php-gd
	# Debian links to the files of other packages, and some of those links lead nowhere.
	chroot "$root" sh -c 'find /usr/share/wordpress /var/lib/wordpress -xtype l -delete && mkdir -p /usr/src &&
		cp -RL /usr/share/wordpress /usr/src'
	rm -rf "$root/usr/share/wordpress" "$root/usr/src/wordpress/.htaccess"
	php=$(basename "$root"/etc/php/*)
	ln -s "php$php" "$root/usr/bin/php"
	for kind in apache2 cli; do
		printf 'extension=%s\n' mysqlnd mysqli gd ctype tokenizer fileinfo >"$root/etc/php/$php/$kind/php.ini"
	done
	install -d -o 33 -g 33 -m 1777 "$root/var/www/html" && rm -f "$root"/var/www/html/*
	{
		for module in mpm_prefork authz_core dir mime; do
			echo "LoadModule ${module}_module /usr/lib/apache2/modules/mod_$module.so"
		done
		printf '%s\n' "LoadModule php_module /usr/lib/apache2/modules/libphp$php.so" 'Listen 80' 'ServerName blog' \
			'User www-data' 'Group www-data' 'PidFile /tmp/pid' 'ErrorLog /dev/stderr' 'TypesConfig /etc/mime.types' \
			'DocumentRoot /var/www/html' 'DirectoryIndex index.php' 'AddHandler application/x-httpd-php .php'
	} >"$root/etc/apache2/apache2.conf"
	cat >"$root/usr/src/wordpress/wp-config.php" <<'END'
<?php
foreach (['NAME', 'USER', 'PASSWORD', 'HOST'] as $name) define("DB_$name", getenv("WORDPRESS_DB_$name"));
define('DB_CHARSET', 'utf8mb4');
$table_prefix = 'wp_';
if (str_contains($_SERVER['HTTP_X_FORWARDED_PROTO'] ?? '', 'https')) $_SERVER['HTTPS'] = 'on';
eval(getenv('WORDPRESS_CONFIG_EXTRA'));
defined('ABSPATH') || define('ABSPATH', __DIR__ . '/');
require_once ABSPATH . 'wp-settings.php';
END
	install -m 755 /dev/stdin "$root/usr/local/bin/docker-entrypoint.sh" <<'END'
#!/bin/sh -e
[ "$1" = apache2-foreground ] || exec "$@"
[ -e index.php ] || [ -e wp-includes/version.php ] ||
	tar -C /usr/src/wordpress --owner www-data --group www-data -c . | tar -x
exec apache2 -DFOREGROUND
END
}

create mariadb 11.8 -c 'ENV LANG=C.UTF-8' -c 'VOLUME /var/lib/mysql' -c 'CMD ["mariadbd"]'
create wordpress 7 -c 'ENV PHP_INI_SCAN_DIR=/usr/local/etc/php/conf.d' \
	-c 'VOLUME /var/www/html' -c 'WORKDIR /var/www/html' -c 'CMD ["apache2-foreground"]'
set_stop_signal wordpress:7 SIGWINCH # from its base in https://github.com/docker-library/php, at 445bf414
