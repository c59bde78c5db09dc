# shellcheck shell=sh source-path=SCRIPTDIR
# Starts the server through the entrypoint of the official image, which only creates users and databases at the first
# start. The file for --init-file does that at each one, before any client connects. The arguments go to mariadbd.
set -e
. "${0%/*}/passwords.sh"
data=/var/lib/mysql

refuse() {
	echo "$*" >&2
	exit 1
}

# series [FILE] prints 11.8 for 11.8.3-MariaDB, which may also have a build number, as in 11.8.3-1-MariaDB.
series() { sed -n 's/^\(.* Ver \)\{0,1\}\([0-9]*\.[0-9]*\)\.[0-9-]*-MariaDB.*/\2/p' "$@"; }

# check_version exits unless the volume has no database, or one that is known to be of this series. A newer server would
# change the files, so that a rollback couldn't read them.
check_version() {
	has_data=false
	version_file=''
	names=$(ls "$data")
	for name in $names; do
		case $name in
		mysql | ibdata1) has_data=true ;;
		mariadb_upgrade_info) version_file=$name ;;
		mysql_upgrade_info) version_file=${version_file:-$name} ;; # its name before 11.0
		esac
	done
	$has_data || return 0

	stored=''
	[ -z "$version_file" ] || stored=$(series "$data/$version_file")
	[ -n "$stored" ] || refuse "No mariadb_upgrade_info says which MariaDB the data is from: it is old, or" \
		"the first start was interrupted. See \"If the version file is missing\" in docs/mariadb.md."
	banner=$(mariadbd --version)
	own=$(echo "$banner" | series)
	[ "$stored" = "$own" ] || refuse "The data is from MariaDB $stored, and this is $own. Deploy version =" \
		"\"$stored\" again, or fill the volume from a backup with \`orch volume restore\`."
}

# MariaDB reads this as one statement, so it is one line. The image's temporary server has no network, and skips it.
statement() {
	printf 'IF NOT @@skip_networking THEN '
	printf '%s\n' "$ORCH_MARIADB_LOGINS" | while read -r user database file; do
		account="'$user'@'%'"
		pattern=$(echo "$database" | sed 's/_/\\_/g')
		printf '%s; ' "CREATE DATABASE IF NOT EXISTS \`$database\`" "CREATE USER IF NOT EXISTS $account ACCOUNT LOCK"
		set_passwords "$user" "$file"
		printf '%s; ' "GRANT ALL ON \`$pattern\`.* TO $account"
	done
	# Dumps and `orch exec` run as the system user mysql, and need no password.
	printf '%s; ' 'CREATE USER IF NOT EXISTS mysql@localhost IDENTIFIED VIA unix_socket' \
		'GRANT ALL ON *.* TO mysql@localhost WITH GRANT OPTION'
	echo 'END IF;'
}

check_version
(
	umask 077
	statement >/tmp/orch-init.sql
	printf %s "$listed_passwords" >/tmp/orch-applied-passwords # for reload.sh
)

# Only init scripts need root's password.
root_password=$(hex -N 16 /dev/urandom)
MARIADB_ROOT_PASSWORD=$root_password MARIADB_ROOT_HOST=localhost \
	exec docker-entrypoint.sh mariadbd --init-file=/tmp/orch-init.sql "$@"
