# shellcheck shell=dash
# Decides whether the primary continues a history. If its data has been replaced, pg_receivewal would overwrite commits
# or mix two histories without an error. Part of receive.sh; wal.sh explains the terms.
#
# Each function whose name starts with "compare" prints a verdict, or fails if it cannot tell:
#   same      the primary continues the history
#   gap       the primary no longer has the WAL that comes next
#   replaced  the primary has other data, and may lack commits that the history has
#   intended  the history ends for a reason that needs no warning

# conclude VERDICT prints the verdict, and exits the subshell of the function that calls it.
conclude() {
	echo "$1"
	exit
}

# compare HISTORY PRIMARY
# Deletes: what repair_partials and compare_after_failover do, and for "same", the segments without a record.
compare() (
	history=$1 primary=$2
	read -r _ current oldest size system token generation <<-END || exit
		$primary
	END
	exists "$history/source" || conclude intended   # its creation or its deletion was interrupted
	! exists "$history/closed" || conclude intended # an earlier attempt has ended it, and left its notice
	read -r old_system old_token old_generation <"$history/source" || refuse "Cannot read $history/source."
	if [ "$token" -gt "$old_token" ]; then # an operator has restored a time, or run `pitr undo`
		conclude intended
	fi
	# `orch volume undelete` reverses a restore with the earlier data as it was, so with that data's token.
	if [ "$token" -lt "$old_token" ] && is_data_set_aside "$system" "$token" "$size"; then
		conclude intended
	fi
	[ "$old_system" = "$system" ] || conclude replaced # as after the restore of a dump

	repair_partials "$history" "$size" || exit
	found=$(find_tail "$history/wal" "$size") || exit
	[ -n "$found" ] || conclude intended # it has nothing to continue
	read -r tail length recordless <<-END || exit
		$found
	END
	our_timeline=$(timeline_of "$tail") || exit
	their_timeline=$(timeline_of "$current") || exit
	if [ "$our_timeline" = "$their_timeline" ]; then
		verdict=$(compare_on_timeline "$history" "$tail" "$length" "$current" "$size") || exit
	else
		fork=$(find_fork "$our_timeline" "$their_timeline") || exit
		if [ -n "$generation" ] && [ "$generation" = "$old_generation" ]; then
			compare_after_failover "$history" "$our_timeline" "$fork" "$oldest" "$size"
			exit
		fi
		verdict=$(compare_after_promotion "$history" "$tail" "$length" "$fork" "$size") || exit
	fi
	if [ "$verdict" = same ]; then
		delete_recordless "$history" "$recordless" || exit
	fi
	conclude "$verdict"
)

# is_data_set_aside SYSTEM TOKEN SIZE reports whether the primary has the data with which an earlier history has ended.
# An older copy of that data, as from a disk snapshot, still needs a warning. After an error it says no, which only
# causes that warning.
is_data_set_aside() (
	system=$1 token=$2 size=$3
	numbers=$(histories -r) || exit
	for number in $numbers; do
		read -r its_system its_token _ <"$ARCHIVE/$number/source" || exit
		[ "$its_system $its_token" = "$system $token" ] || continue
		has_last_commit "$ARCHIVE/$number/wal" "$size"
		exit
	done
	exit 1
)

# has_last_commit FOLDER SIZE reports whether the primary has the same WAL as a folder, up to its last commit. The
# primary's position would prove nothing, as an older copy soon writes other WAL beyond that commit.
has_last_commit() (
	folder=$1 size=$2
	found=$(find_tail "$folder" "$size") || exit
	[ -n "$found" ] || exit 1
	read -r tail length _ <<-END || exit
		$found
	END
	# A standby that has stopped before its primary lacks the final checkpoint. If no commit is found, all must match.
	commit=$(last_record "$folder" "$tail" --rmgr=Transaction 2>/dev/null) || commit=''
	if is_partial "$tail" && [ -n "$commit" ]; then
		length=$(offset_after_header "$commit" "$size") || exit
	fi
	their_hash=$(hash_on_primary "$tail" "$length") || exit
	our_hash=$(hash_in_archive "$folder/$tail" "$length") || exit
	[ "$our_hash" = "$their_hash" ]
)

# compare_on_timeline HISTORY TAIL LENGTH CURRENT SIZE is for a primary on the archive's timeline. It may still have
# other WAL at the same positions, if its files were replaced with an earlier copy.
compare_on_timeline() (
	history=$1 tail=$2 length=$3 current=$4 size=$5
	their_hash=$(hash_on_primary "$tail" "$length") || exit
	our_hash=$(hash_in_archive "$history/wal/$tail" "$length") || exit
	[ "$our_hash" != "$their_hash" ] || conclude same
	if [ -z "$their_hash" ] && is_before "$tail" "$current" "$size"; then # the primary has recycled that segment
		conclude gap
	fi
	conclude replaced
)

# compare_after_failover HISTORY TIMELINE FORK OLDEST SIZE is for a new timeline in the same generation. There, Patroni
# keeps every acknowledged commit, so what the lost primary has sent to the archive beyond the fork has none.
# Deletes: the WAL of TIMELINE beyond the fork, the file "time" of the base backups that need it, and for "same", the
# segments without a record.
compare_after_failover() (
	history=$1 timeline=$2 fork=$3 oldest=$4 size=$5
	[ -n "$fork" ] || conclude gap # the primary was never on our timeline, so it cannot continue it
	# The base backups go first, so that none is left without its WAL.
	invalidate_bases_beyond "$history" "$timeline" "$fork" || exit
	delete_wal_beyond "$history" "$timeline" "$fork" "$size" || exit

	found=$(find_tail "$history/wal" "$size") || exit
	[ -n "$found" ] || conclude gap
	read -r tail _ recordless <<-END || exit
		$found
	END
	any_timeline=00000000
	if is_before "$tail" "$any_timeline$oldest" "$size"; then # the primary has recycled that segment
		conclude gap
	fi
	delete_recordless "$history" "$recordless" || exit
	conclude same
)

# compare_after_promotion HISTORY TAIL LENGTH FORK SIZE is for any other new timeline, as after the loss of etcd. WAL
# beyond that fork may have acknowledged commits, so the primary only continues the history if it has all of its WAL.
compare_after_promotion() (
	history=$1 tail=$2 length=$3 fork=$4 size=$5
	[ -n "$fork" ] || conclude replaced
	our_end=$(position_in_segment "$tail" "$length" "$size") || exit
	[ "$our_end" -le "$fork" ] || conclude replaced
	their_hash=$(hash_on_primary "$tail" "$length") || exit
	our_hash=$(hash_in_archive "$history/wal/$tail" "$length") || exit
	[ "$our_hash" = "$their_hash" ] || conclude replaced
	conclude same
)

# find_fork OUR_TIMELINE THEIR_TIMELINE prints the position at which the primary has left the archive's timeline, or
# nothing if it was never on it.
find_fork() (
	our_timeline=$1 their_timeline=$2
	# This file has a line for each earlier timeline, with its decimal number, a tab, and the LSN at which it ends.
	forks=$(run_sql "$ORCH_PG_HOST" "SELECT pg_read_file('pg_wal/$their_timeline.history', 0, 1000000, true)") || exit
	decimal_timeline=$(from_hex "$our_timeline") || exit
	lsn=$(echo "$forks" | sed -n "s/^$decimal_timeline\t\([0-9A-F/]*\).*/\1/p") || exit
	[ -z "$lsn" ] || lsn_to_position "$lsn"
)

# hash_on_primary SEGMENT LENGTH prints the hash of the first bytes of a segment, or nothing if the primary lacks it.
hash_on_primary() {
	local segment="${1%.partial}" length="$2"
	run_sql "$ORCH_PG_HOST" "SELECT encode(sha256(
		pg_read_binary_file('pg_wal/$segment', 0, $length, true)), 'hex')"
}

# hash_in_archive FILE LENGTH prints the hash of the first bytes of a file.
# Deletes: only its own copy in $RUN.
hash_in_archive() (
	file=$1 length=$2
	head -c "$length" "$file" >"$RUN/tail" || exit # in a pipeline, a failed read would look like other WAL
	hash_and_name=$(sha256sum "$RUN/tail") || exit
	rm "$RUN/tail" || exit
	echo "${hash_and_name%% *}"
)

# delete_recordless HISTORY SEGMENTS makes pg_receivewal start at the tail. It starts at the newest file, which may be
# on a timeline that the primary doesn't know.
# Deletes: these segments. Only call it if the primary has the tail, because it will then send them again.
delete_recordless() (
	history=$1 segments=$2
	for segment in $segments; do
		rm "$history/wal/$segment" || exit
	done
)

# invalidate_bases_beyond HISTORY TIMELINE FORK makes the base backups that need WAL beyond a fork count as incomplete.
# Deletes: their file "time". base.sh deletes the rest before it takes the next one.
invalidate_bases_beyond() (
	history=$1 timeline=$2 fork=$3
	decimal_timeline=$(from_hex "$timeline") || exit
	names=$(list_folder "$history" 'base-*') || exit
	for name in $names; do
		base=$history/$name
		exists "$base/time" || continue
		end_lsn=$(sed -n "s/.*\"Timeline\": $decimal_timeline,.*\"End-LSN\": \"\([^\"]*\)\".*/\1/p" \
			"$base/data/backup_manifest") || exit
		[ -n "$end_lsn" ] || continue # it is from an earlier timeline
		end=$(lsn_to_position "$end_lsn") || exit
		if [ "$end" -gt "$fork" ]; then
			rm "$base/time" || exit
		fi
	done
)

# delete_wal_beyond HISTORY TIMELINE FORK SIZE makes a timeline end with the segment that has the fork.
# Deletes: its later segments. The newest goes first, so that an interruption leaves no hole.
delete_wal_beyond() (
	wal=$1/wal timeline=$2 fork=$3 size=$4
	fork_number=$(segment_number_at "$fork" "$size") || exit
	segments=$(list_segments "$wal") || exit
	for segment in $segments; do
		its_timeline=$(timeline_of "$segment") || exit
		[ "$its_timeline" = "$timeline" ] || continue
		number=$(segment_number "$segment" "$size") || exit
		if [ "$number" -gt "$fork_number" ]; then
			rm "$wal/$segment" || exit
		elif [ "$number" -lt "$fork_number" ]; then
			break
		elif ! is_partial "$segment"; then
			mv "$wal/$segment" "$wal/$segment.partial" || exit # so that pg_receivewal starts before the fork
		fi
	done
)
