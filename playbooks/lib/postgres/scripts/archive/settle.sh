# shellcheck shell=sh
# Runs before a backup. The first one is verified at once, so it waits a little for something to replay.
touch "${TMPDIR:-/tmp}/pitr/backup-begun" # for check.sh
for _ in $(seq 60); do
	[ ! -e "$ORCH_PG_ARCHIVE/.usable" ] || break
	sleep 1
done
