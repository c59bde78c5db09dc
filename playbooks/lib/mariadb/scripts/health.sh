# shellcheck shell=sh source-path=SCRIPTDIR
# Logs in as the application does. A server without a free connection or without room still serves, so it only warns.

fail() {
	printf '%s\n' "$said" | tail -n 1
	exit 1
}

sh "${0%/*}/reload.sh" >/dev/null 2>&1
update_status=$?
password=$(cat "$MARIADB_PASSWORD_FILE")
said=$(MYSQL_PWD=$password mariadb -h 127.0.0.1 -u "$MARIADB_USER" -e 'DO 1' "$MARIADB_DATABASE" 2>&1)
case $?:$said in
0:*) ;;
*'Too many connections'* | *max_user_connections*)
	echo 'orch-warning: all of its connections are in use, so new clients are refused'
	# A rolling restart doesn't help, because the old tasks keep the connections that the new ones need.
	echo 'its queries may be waiting for a lock; otherwise scale the application that holds them to 0 and back,' \
		'make its pool smaller, or raise max_connections in settings'
	exit 0
	;;
*'Access denied'*)
	# If only the update to a new password has failed, the server still serves the clients, which have the old one.
	[ $update_status != 0 ] || fail
	;;
*) fail ;;
esac
if [ $(($(stat -f -c '%a * %S' /var/lib/mysql))) -lt $((32 << 20)) ]; then
	echo 'orch-warning: its disk is full, so writes fail or wait'
	echo 'free some space on its node, or enlarge the disk'
elif [ $update_status != 0 ]; then
	echo 'orch-warning: it cannot update its passwords, so an old one may still work'
	echo "restart it with \`orch service restart STACK/SERVICE\`"
elif [ ! -s /var/lib/mysql/mariadb_upgrade_info ] && [ ! -s /var/lib/mysql/mysql_upgrade_info ]; then # see start.sh
	echo 'orch-warning: its volume has no mariadb_upgrade_info, so it would refuse to start again'
	echo "create that file with \`orch exec STACK/SERVICE mariadb-upgrade --user=mysql\`"
fi
