# shellcheck shell=sh disable=SC2154,SC2030,SC2031
# Deletes old history. The caller holds the lock.

# prune BASES MINUTES DELAY keeps that many base backups of each history, and a closed history for that many minutes.
# Files only go DELAY minutes after their base backup has expired, as a backup of the volume may be reading them.
prune() (
	max_bases=$1
	closed_minutes=$2
	delay_minutes=$3
	numbers=$(histories) || exit
	newest=${numbers##*"$newline"}
	status=0
	for number in $numbers; do
		# One history that can't be read must not let the others fill the disk.
		prune_history "$number" || status=1
	done
	exit $status
)

prune_history() (
	history=$archive/$1
	if has_expired "$1"; then
		expire_bases "$1" 0 || exit
	else
		expire_bases "$1" "$max_bases" || exit
	fi

	folders=$(list_folder "$history" 'base-*') || exit
	for folder in $folders; do
		exists "$history/$folder/expired" || continue
		is_older "$history/$folder/expired" "$delay_minutes" || exit 0 # its WAL has to wait, too
		rm -rf "${history:?}/$folder" || exit
	done

	usable=$(bases "$1") || exit
	if [ -n "$usable" ]; then
		oldest=${usable%%"$newline"*}
		first_needed=$(sed -n 's/^START WAL.*(file \(.*\))/\1/p' "${oldest#* }/data/backup_label") || exit
		pg_archivecleanup "$history/wal" "$first_needed"
	elif has_expired "$1"; then
		rm -rf "$history"
	fi
)

# has_expired N reports whether a whole history may go.
has_expired() {
	[ "$1" != "$newest" ] || return 1
	! is_replaced "$1" || return 1
	successors=$(bases "$newest") || exit
	[ -n "$successors" ] || return 1 # the current data can't be restored yet
	if ! exists "$archive/$1/closed"; then
		# An interrupted deletion may have taken the file. The history's age is unknown, so it counts from now.
		touch "$archive/$1/closed" || exit
	fi
	is_older "$archive/$1/closed" "$closed_minutes"
}

# expire_bases N COUNT takes all but the newest base backups of a history out of use.
expire_bases() (
	usable=$(bases "$1") || exit
	surplus=$(echo "$usable" | head -n "-$2") || exit
	[ -n "$surplus" ] || exit 0
	echo "$surplus" | while read -r _ folder; do
		touch "$folder/expired" || exit
		rm "$folder/time" || exit
	done
)
