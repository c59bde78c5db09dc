# shellcheck shell=sh
# Dumps all databases at one moment, and then the users. MariaDB's own tables stay out, so another version can load it.
set -e
mariadb-dump --all-databases --ignore-database=mysql --ignore-database=sys --add-drop-database --single-transaction \
	--routines --events --hex-blob --max-allowed-packet=1G
users=$(mariadb-dump --system=users --insert-ignore)
# The image's own accounts keep their passwords, and only root may grant PROXY.
printf '%s\n' "$users" | grep -Eav '^GRANT (PROXY .* TO .root.@|.* TO .(healthcheck|root).@.* IDENTIFIED )'
echo "SELECT 'all is loaded';"
