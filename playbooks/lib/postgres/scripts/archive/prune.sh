# shellcheck shell=dash
# Deletes old history. The caller holds the lock.

# prune BASES MINUTES DELAY keeps that many base backups of each history, and a closed history for that many minutes.
# Files only go DELAY minutes after their base backup has expired, as a backup of the volume may be reading them.
# Deletes: what prune_history does, in each history.
prune() (
	max_bases=$1
	closed_minutes=$2
	delay_minutes=$3
	numbers=$(histories) || exit
	newest=${numbers##*"$NEWLINE"}
	status=0
	for number in $numbers; do
		# One history that can't be read must not let the others fill the disk.
		prune_history "$number" "$newest" "$max_bases" "$closed_minutes" "$delay_minutes" || status=1
	done
	exit $status
)

# prune_history N NEWEST BASES MINUTES DELAY prunes one history. NEWEST is the number of the newest one.
# Deletes: expired base backups, then the WAL that only they have needed, or the whole history if that has expired.
prune_history() (
	number=$1 newest=$2 max_bases=$3 closed_minutes=$4 delay_minutes=$5
	history=$ARCHIVE/$number
	if has_expired "$number" "$newest" "$closed_minutes"; then
		expire_bases "$number" 0 || exit
	else
		expire_bases "$number" "$max_bases" || exit
	fi

	folders=$(list_folder "$history" 'base-*') || exit
	for folder in $folders; do
		exists "$history/$folder/expired" || continue
		is_older "$history/$folder/expired" "$delay_minutes" || exit 0 # its WAL has to wait, too
		rm -rf "${history:?}/$folder" || exit
	done

	usable=$(bases "$number") || exit
	if [ -n "$usable" ]; then
		first_line=${usable%%"$NEWLINE"*}
		oldest_base=${first_line#* }
		delete_wal_before "$history" "$oldest_base"
	elif has_expired "$number" "$newest" "$closed_minutes"; then
		rm -rf "$history"
	fi
)

# first_segment_of BASE prints the segment in which a base backup starts.
first_segment_of() { sed -n 's/^START WAL.*(file \(.*\))/\1/p' "$1/data/backup_label"; }

# delete_wal_before HISTORY BASE
# Deletes: the segments before the one in which that base backup starts, on all timelines.
delete_wal_before() (
	history=$1 base=$2
	first_needed=$(first_segment_of "$base") || exit
	pg_archivecleanup "$history/wal" "$first_needed"
)

# has_expired N NEWEST MINUTES reports whether a whole history may go.
has_expired() {
	local number="$1" newest="$2" closed_minutes="$3" newest_bases
	[ "$number" != "$newest" ] || return 1
	! is_replaced "$number" || return 1 # it may have the only copy of some commits
	newest_bases=$(bases "$newest") || exit
	[ -n "$newest_bases" ] || return 1 # the current data can't be restored yet
	if ! exists "$ARCHIVE/$number/closed"; then
		# An interrupted deletion may have taken the file. The history's age is unknown, so it counts from now.
		touch "$ARCHIVE/$number/closed" || exit
	fi
	is_older "$ARCHIVE/$number/closed" "$closed_minutes"
}

# expire_bases N COUNT takes all but the newest COUNT base backups of a history out of use.
# Deletes: their file "time". They are marked first, or base.sh would take them for incomplete and delete them at once.
expire_bases() (
	number=$1 count=$2
	usable=$(bases "$number") || exit
	surplus=$(echo "$usable" | head -n "-$count") || exit
	[ -n "$surplus" ] || exit 0
	echo "$surplus" | while read -r _ folder; do
		touch "$folder/expired" || exit
		rm "$folder/time" || exit
	done
)
