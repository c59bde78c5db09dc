# shellcheck shell=sh
[ -z "$PG_MAJOR" ] || await_server
exec pg_dumpall --no-password --clean --if-exists --quote-all-identifiers
