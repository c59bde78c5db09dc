# shellcheck shell=sh disable=SC2154
# Deletes old history. The caller holds the lock.

# prune BASES MINUTES DELAY keeps that many base backups of each history, and a closed history for that many minutes.
# Files only go DELAY minutes after their base backup has expired, as a backup of the volume may be reading them.
prune() (
	newest=$(histories | tail -n 1)
	for one in $(histories); do
		history=$archive/$one keep=$1
		if [ "$one" != "$newest" ] && [ -n "$(bases "$newest")" ] && ! is_newer "$history/closed" "$2"; then
			grep -qs replaced "$history/notice" || keep=0
		fi
		bases "$one" | head -n "-$keep" | while read -r _ folder; do
			touch "$folder/expired" && rm "$folder/time"
		done
		for file in "$history"/base-*/expired; do
			[ -e "$file" ] || continue
			! is_newer "$file" "$3" || continue 2
			rm -rf "${file%/*}"
		done
		oldest=$(bases "$one" | sed -n '1s/^[0-9]* //p')
		if [ -n "$oldest" ]; then
			pg_archivecleanup "$history/wal" "$(sed -n 's/^START WAL.*(file \(.*\))/\1/p' "$oldest/data/backup_label")"
		elif [ "$one" != "$newest" ]; then
			rm -rf "$history"
		fi
	done
)
