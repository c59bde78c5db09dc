# shellcheck shell=dash
# Finds missing WAL by the names and sizes of the files, which is cheap enough to do every minute. Only a verification
# reads their contents. Part of base.sh; wal.sh explains the terms.

# check_for_hole N leaves a warning for check.sh while a history lacks a segment. If it can't tell, nothing changes.
# Deletes: that warning, once nothing is missing.
check_for_hole() (
	number=$1
	size=$(run_sql "$ORCH_PG_HOST" 'SELECT bytes_per_wal_segment FROM pg_control_init()') || exit
	hole=$(find_hole "$number" "$size") || exit
	if [ -n "$hole" ]; then # a listing can miss a segment that pg_receivewal is renaming, so look again
		hole=$(find_hole "$number" "$size") || exit
	fi
	if [ -z "$hole" ]; then
		rm -f "$RUN/hole"
		exit
	fi
	printf '%s\n' "the archive lacks WAL before segment $hole, so some times can't be restored" \
		"check its disk, and start it again with \`$PITR reset\`; its backups keep the earlier times" >"$RUN/hole"
)

# find_hole N SIZE prints the first segment that follows a missing or truncated one, if there is one.
find_hole() (
	number=$1 size=$2
	usable=$(bases "$number") || exit
	[ -n "$usable" ] || exit 0
	oldest=${usable%%"$NEWLINE"*}
	first=$(first_segment_of "${oldest#* }") || exit
	expected=$(segment_number "$first" "$size") || exit

	# Timelines don't matter, because a new one repeats the whole segment that has its fork.
	names=$(find "$ARCHIVE/$number/wal" -type f \( -name '*.partial' -o -size "${size}c" \) -printf '%f\n') || exit
	segments=$(echo "$names" | sort -k 1.9,1.24) || exit
	# One subshell numbers them all, as there may be tens of thousands.
	numbered=$(for segment in $segments; do
		printf '%s ' "$segment"
		segment_number "$segment" "$size"
	done) || exit
	echo "$numbered" | while read -r segment found; do
		if [ "$found" -gt "$expected" ]; then
			echo "${segment%.partial}"
			break
		fi
		if [ "$found" = "$expected" ] && ! is_partial "$segment"; then
			expected=$((expected + 1))
		fi
	done
)
