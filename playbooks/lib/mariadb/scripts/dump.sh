# shellcheck shell=sh
# Dumps all databases at one moment, and then the users. MariaDB's own tables stay out, so another version can load it.
set -e

# dump ARGUMENT... runs mariadb-dump. A full server reserves one connection for administrators, but the health check or
# a client that is being refused may hold it for a moment. Nothing has been written then, so the dump can start again.
dump() {
	attempts=1
	while :; do
		code=0
		{ said=$(mariadb-dump "$@" 2>&1 >&3) || code=$?; } 3>&1
		case $said in
		*'Too many connections'*'when trying to connect'*) [ "$attempts" -lt 30 ] || break ;;
		*) break ;;
		esac
		attempts=$((attempts + 1))
		sleep 1
	done
	[ -z "$said" ] || printf '%s\n' "$said" >&2
	return "$code"
}

dump --all-databases --ignore-database=mysql --ignore-database=sys --add-drop-database --single-transaction \
	--routines --events --hex-blob --max-allowed-packet=1G
users=$(dump --system=users --insert-ignore)
# The image's own accounts keep their passwords, and only root may grant PROXY.
printf '%s\n' "$users" | grep -Eav '^GRANT (PROXY .* TO .root.@|.* TO .(healthcheck|root).@.* IDENTIFIED )'
echo "SELECT 'all is loaded';"
