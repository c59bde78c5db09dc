# shellcheck shell=sh source-path=SCRIPTDIR
# Deletes what has expired. With the number of the newest history, it also takes that one's daily base backup.
# shellcheck source=common.sh
. "${0%/*}/common.sh"
# shellcheck source=replay.sh
. "${0%/*}/replay.sh"
# shellcheck source=prune.sh
. "${0%/*}/prune.sh"

complain() {
	printf '%s\n' "$1" "$2" >"$run/base-problem"
	refuse "orch: $1; $2"
}

take_base_backup() {
	client 12h "$ORCH_PG_HOST" pg_basebackup -D "$1/data" --checkpoint=fast --wal-method=none || return
	time=$(ask "$ORCH_PG_HOST" 'SELECT ceil(extract(epoch FROM clock_timestamp()))::bigint * 1000000') || return
	put "$1/time" "$time"
}

(
	flock -n 9 || exit 0 # a command may be reading the archive
	discard "$work"      # of a command that was killed
	if prune 3 4320 10; then
		rm -f "$run/prune-failed"
	else
		touch "$run/prune-failed" # for check.sh
	fi
) 9>"$run/lock"

[ -n "$1" ] || exit 0
history=$archive/$1
recent=$(find "$history" -maxdepth 2 -name time -mmin -1440) ||
	complain "the archive cannot list its base backups" "see \`$logs\`"
if [ -n "$recent" ]; then
	rm -f "$run/base-problem"
	exit 0
fi
! is_newer "$run/base-problem" 5 || exit 0 # each attempt reads the whole database
names=$(list_folder "$history" 'base-*') || exit
for name in $names; do
	folder=$history/$name
	if ! exists "$folder/time" && ! exists "$folder/expired"; then # an attempt that was interrupted
		rm -rf "$folder" || exit
	fi
done

size=$(ask "$ORCH_PG_HOST" 'SELECT sum(pg_database_size(oid)) FROM pg_database') || exit
has_room "$archive" "$size" || complain "the disk of the archive has no room for another base backup" \
	"free some space, or delete the archive and start it again with \`$pitr reset\`"

# It is written in its final place, so that the volume's backups upload it bit by bit.
second=$(date +%s) || exit
folder=$history/base-$second
mkdir "$folder" || exit
if take_base_backup "$folder"; then
	rm -f "$run/base-problem"
	echo "orch: took a base backup for history $1"
	exit 0
fi
rm -rf "$folder"
sleep 10 # if the primary is gone, receive.sh ends this script, and starts it again on the next one
complain "the archive cannot take a base backup" "see \`$logs\`"
