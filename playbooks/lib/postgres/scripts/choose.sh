# shellcheck shell=sh
# Makes this member's data the database. The other members set theirs aside, and copy it.
set -e
[ -e "$PGDATA/global/pg_control" ] || { echo 'This member has no data: choose another one.' >&2; exit 1; }
rm -f "${PGDATA%/*}/generation"
echo 'The other members will now copy the data of this one.'
