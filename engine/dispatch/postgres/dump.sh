# shellcheck shell=sh
# Only the tasks of postgres() have this script.
[ ! -e /opt/orch/make-room.sh ] || parameter=$(sh /opt/orch/make-room.sh)
[ -z "$PG_MAJOR" ] || await_server
exec pg_dumpall --no-password --clean --if-exists --quote-all-identifiers ${parameter:+-d "$parameter"}
