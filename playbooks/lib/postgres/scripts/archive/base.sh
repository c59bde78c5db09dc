# shellcheck shell=dash source-path=SCRIPTDIR
# Deletes what has expired. With the number of the newest history, it also looks for missing WAL in that one, and takes
# its daily base backup.
# shellcheck source=common.sh
. "${0%/*}/common.sh"
# shellcheck source=replay.sh
. "${0%/*}/replay.sh"
# shellcheck source=prune.sh
. "${0%/*}/prune.sh"
# shellcheck source=wal.sh
. "${0%/*}/wal.sh"
# shellcheck source=holes.sh
. "${0%/*}/holes.sh"

max_bases=3                         # in each history
closed_minutes=$((3 * 24 * 60))     # how long a history stays after it has ended
delay_minutes=10                    # how long expired files stay for a backup of the volume that is reading them
base_interval_minutes=$((24 * 60))
retry_minutes=5                     # after a failure, because each attempt reads the whole database

# give_up PROBLEM ADVICE leaves a warning for check.sh, and exits.
give_up() {
	printf '%s\n' "$1" "$2" >"$RUN/base-problem"
	refuse "orch: $1; $2"
}

# prune_unless_locked does nothing while a pitr command may be reading the archive.
# Deletes: what prune does, and the $WORK of a command that was killed.
prune_unless_locked() (
	flock -n 9 || exit 0
	discard "$WORK"
	if prune $max_bases $closed_minutes $delay_minutes; then
		rm -f "$RUN/prune-failed"
	else
		touch "$RUN/prune-failed"
	fi
) 9>"$RUN/lock"

# delete_incomplete_bases HISTORY
# Deletes: the base backups that were interrupted, or that a failover has made useless. prune deletes the expired ones.
delete_incomplete_bases() {
	local history="$1" names name base
	names=$(list_folder "$history" 'base-*') || exit
	for name in $names; do
		base=$history/$name
		if ! exists "$base/time" && ! exists "$base/expired"; then
			rm -rf "$base" || exit
		fi
	done
}

# take_base_backup BASE fills a folder. Its time comes from the primary's clock, like the times of commits.
take_base_backup() {
	local base="$1" time
	client 12h "$ORCH_PG_HOST" pg_basebackup -D "$base/data" --checkpoint=fast --wal-method=none || return
	time=$(run_sql "$ORCH_PG_HOST" 'SELECT ceil(extract(epoch FROM clock_timestamp()))::bigint * 1000000') || return
	replace_file "$base/time" "$time"
}

# is_unprotected N reports whether a history still lacks its first base backup, so that no commit can be restored.
is_unprotected() {
	local usable
	usable=$(bases "$1") && [ -z "$usable" ]
}

# back_up_if_due N takes a base backup unless the history has a recent one.
# Deletes: incomplete base backups, including its own after a failure, and its warning once there is a recent one.
back_up_if_due() {
	local number="$1" history="$ARCHIVE/$1" recent size second base
	recent=$(find "$history" -maxdepth 2 -name time -mmin -$base_interval_minutes) ||
		give_up "the archive cannot list its base backups" "see \`$LOGS\`"
	if [ -n "$recent" ]; then
		rm -f "$RUN/base-problem"
		return 0
	fi
	if is_newer "$RUN/base-problem" $retry_minutes && ! is_unprotected "$number"; then
		return 0
	fi
	delete_incomplete_bases "$history"

	size=$(run_sql "$ORCH_PG_HOST" 'SELECT sum(pg_database_size(oid)) FROM pg_database') || exit
	has_room "$ARCHIVE" "$size" || give_up "the disk of the archive has no room for another base backup" \
		"free some space, or delete the archive and start it again with \`$PITR reset\`"

	# It is written in its final place, so that the volume's backups upload it bit by bit.
	second=$(date +%s) || exit
	base=$history/base-$second
	mkdir "$base" || exit
	if take_base_backup "$base"; then
		rm -f "$RUN/base-problem"
		echo "orch: took a base backup for history $number"
		return 0
	fi
	rm -rf "$base"
	sleep 10 # if the primary is gone, receive.sh ends this script, and starts it again on the next one
	give_up "the archive cannot take a base backup" "see \`$LOGS\`"
}

# Pruning can take minutes, so a new history doesn't wait for it, unless its first attempt has failed and may need room.
if [ -n "$1" ] && [ ! -e "$RUN/base-problem" ] && is_unprotected "$1"; then
	back_up_if_due "$1"
fi
prune_unless_locked
if [ -n "$1" ]; then
	check_for_hole "$1"
	back_up_if_due "$1"
fi
