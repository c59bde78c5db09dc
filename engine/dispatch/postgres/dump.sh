# shellcheck shell=sh
# Only the tasks of postgres() have this script.
make_room() { [ ! -e /opt/orch/make-room.sh ] || parameter=$(sh /opt/orch/make-room.sh); }

make_room
[ -z "$PG_MAJOR" ] || await_server make_room # a pool may fill up, or become idle, during the wait
exec pg_dumpall --no-password --clean --if-exists --quote-all-identifiers ${parameter:+-d "$parameter"}
