# shellcheck shell=sh
# What the shell scripts share. They only use the tools that all variants of the official image have.
VOLUME_FOLDER=${PGDATA%/*}

# No password may reach the log, and no setting of the user's may hold up or redirect the library's own statements.
SESSION_OPTIONS="-c log_statement=none -c log_min_error_statement=panic -c log_min_duration_statement=-1 \
-c default_transaction_read_only=off -c statement_timeout=0 -c synchronous_commit=local -c search_path=pg_catalog"

refuse() {
	echo "$*" >&2
	exit 1
}

# as_superuser makes psql log in to this task's server.
as_superuser() {
	PGPASSWORD=$(cat "$POSTGRES_PASSWORD_FILE")
	export PGPASSWORD PGAPPNAME=orch PGOPTIONS="$SESSION_OPTIONS -c role=none -c client_min_messages=error"
}

sql() { psql --no-password --no-psqlrc -qAt -v ON_ERROR_STOP=1 "$@"; }

# is_disk_full reports whether the volume lacks the room for two more segments of WAL.
is_disk_full() {
	[ "$(df -Pk "$VOLUME_FOLDER" | sed -n 's/.* \([0-9][0-9]*\)  *[0-9]*% .*/\1/p')" -lt 32768 ]
} 2>/dev/null
