# shellcheck shell=sh source-path=SCRIPTDIR
# Applies the changes to also-accepted. The agent runs this after it has written the files, and clients only get a new
# password once that has succeeded. health.sh runs it too, for a server that was starting, and for older agents.
set -e
umask 077
exec 9>/tmp/orch-passwords.lock
flock 9 # or an earlier list could be applied last
. "${0%/*}/passwords.sh"
[ "$listed_passwords" != "$(cat /tmp/orch-applied-passwords)" ] || exit 0

statements=$(printf '%s\n' "$ORCH_MARIADB_LOGINS" | while read -r user _ file; do
	set_passwords "$user" "$file"
done)
: >/tmp/orch-applied-passwords # a failure may leave some users changed
if ! said=$(printf %s "SET lock_wait_timeout = 2; $statements" | mariadb 2>&1); then
	code=$(printf '%s\n' "$said" | grep -Eo '^ERROR [0-9]+' || true) # the rest would quote the passwords
	echo "MariaDB has not changed its passwords: $code" >&2
	exit 1
fi
printf %s "$listed_passwords" >/tmp/orch-applied-passwords
