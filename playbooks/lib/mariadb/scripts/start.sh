# shellcheck shell=sh
# Starts the server through the entrypoint of the official image, which only creates users and databases at the first
# start. The file for --init-file does that at each one, before any client connects. The arguments go to mariadbd.
set -e
series() { sed -n 's/^\(.* Ver \)\{0,1\}\([0-9]*\.[0-9]*\)\.[0-9]*-MariaDB.*/\2/p'; }
hex() { od -An -v -tx1 | tr -d ' \n'; }

own=$(mariadbd --version | series)
stored=$(cat /var/lib/mysql/mariadb_upgrade_info /var/lib/mysql/mysql_upgrade_info 2>/dev/null | series | head -n 1)
if [ "${stored:-$own}" != "$own" ]; then # a newer server would change the files, so that a rollback couldn't read them
	echo "The data is from MariaDB $stored, and this is $own. Deploy version = \"$stored\" again, or fill the volume" \
		"from a backup with \`orch volume restore\`." >&2
	exit 1
fi

# MariaDB reads this as one statement, so it is one line. The image's temporary server has no network, and skips it.
statement() {
	printf 'IF NOT @@skip_networking THEN '
	printf '%s\n' "$ORCH_MARIADB_LOGINS" | while read -r user database file; do
		account="'$user'@'%'"
		printf '%s; ' "CREATE DATABASE IF NOT EXISTS \`$database\`" "CREATE USER IF NOT EXISTS $account ACCOUNT LOCK" \
			"EXECUTE IMMEDIATE CONCAT('ALTER USER \`$user\`@\`%\` IDENTIFIED BY PASSWORD ',
				QUOTE(PASSWORD(x'$(printf %s "$(cat "$file")" | hex)')), ' ACCOUNT UNLOCK')" \
			"GRANT ALL ON \`$(echo "$database" | sed 's/_/\\_/g')\`.* TO $account"
	done | tr -d '\n'
	# Dumps and `orch exec` run as the system user mysql, and need no password.
	printf '%s; ' 'CREATE USER IF NOT EXISTS mysql@localhost IDENTIFIED VIA unix_socket' \
		'GRANT ALL ON *.* TO mysql@localhost WITH GRANT OPTION'
	echo 'END IF;'
}
(umask 077 && statement >/tmp/orch-init.sql)

# Only init scripts need root's password.
MARIADB_ROOT_PASSWORD=$(head -c 16 /dev/urandom | hex) MARIADB_ROOT_HOST=localhost \
	exec docker-entrypoint.sh mariadbd --init-file=/tmp/orch-init.sql "$@"
