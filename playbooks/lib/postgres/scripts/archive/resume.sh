# shellcheck shell=sh disable=SC2154,SC2030,SC2031
# Decides whether the primary continues the newest history. If its data has been replaced, pg_receivewal would
# overwrite commits or mix two histories without an error. Part of receive.sh.

# ask_primary sets the variables that describe the primary, among them started, its start time.
ask_primary() {
	said=$(ask "$ORCH_PG_HOST" "SELECT extract(epoch FROM pg_postmaster_start_time()),
		pg_walfile_name(pg_current_wal_lsn()),
		(SELECT min(substr(name, 9)) FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{24}$'),
		bytes_per_wal_segment, system_identifier, coalesce(pg_read_file('orch_restore', 0, 99, true), '0'),
		current_setting('cluster_name') FROM pg_control_system(), pg_control_init()") || return
	# shellcheck disable=SC2034 # for receive.sh
	read -r started current oldest size system switched generation <<-END
		$said
	END
	[ -n "$ORCH_PG_MEMBERS" ] || on_server "$ORCH_PG_HOST" admit >/dev/null
}

# resume sets history to the folder that the primary's WAL belongs in. After a failure, it can be repeated.
resume() {
	number=$(newest_history) || return
	verdict=intended
	if [ -n "$number" ]; then
		history=$archive/$number
		verdict=$(compare) || return
	fi
	if [ "$verdict" != same ]; then
		if [ -n "$number" ]; then
			end_history "$number" "$verdict" || return
		fi
		begin_history || return
	fi
	mkdir -p "$history/wal" "$history/open" || return
	put "$history/source" "$system $switched $generation"
}

# end_history N REASON closes the newest history. If nothing can be restored from it, it is deleted, and the reason
# applies to the one before it.
end_history() (
	usable=$(newest_usable) || exit
	if [ -n "$usable" ]; then
		if [ "$2" != intended ] && ! is_replaced "$usable"; then
			put "$archive/$usable/notice" "$2" || exit
		fi
		touch "$archive/$usable/closed" || exit
	fi
	if [ "$usable" != "$1" ]; then
		rm -f "$archive/$1/source" || exit # so that half of it is never continued
		rm -rf "${archive:?}/$1"
	fi
)

begin_history() {
	number=$(newest_history) || return
	history=$archive/$((${number:-0} + 1))
	rm -f "$run/base-problem"
	touch "$run/begun"
	echo "orch: starting history ${history##*/}"
}

# compare prints "same", or why the history ends: "gap", "replaced" or "intended".
compare() (
	exists "$history/source" || conclude intended
	! exists "$history/closed" || conclude intended
	read -r old_system old_switched old_generation <"$history/source" || refuse "Cannot read $history/source."
	if [ "$switched" -gt "$old_switched" ]; then # by pitr
		conclude intended
	fi
	[ "$old_system" = "$system" ] || conclude replaced

	repair_partials || exit
	cd "$history/wal" || exit
	find_tail || exit
	[ -n "$tail" ] || conclude intended # it has nothing to continue
	our_timeline=$(timeline "$tail") || exit
	their_timeline=$(timeline "$current") || exit
	if [ "$our_timeline" = "$their_timeline" ]; then
		compare_on_timeline
	elif [ -n "$generation" ] && [ "$generation" = "$old_generation" ]; then
		compare_after_failover
	else
		compare_after_promotion
	fi
)

# conclude VERDICT ends compare.
conclude() {
	if [ "$1" = same ]; then
		# pg_receivewal starts at the newest file, which may be on a timeline that the primary doesn't know. The primary
		# has what comes before these, so it will send them again.
		for file in $without_records; do
			rm "$file" || exit
		done
	fi
	echo "$1"
	exit
}

compare_on_timeline() {
	hash_tails || exit
	[ "$our_hash" != "$their_hash" ] || conclude same
	current_number=$(segment "$current") || exit
	if [ -z "$their_hash" ] && [ "$tail_number" -lt "$current_number" ]; then # the primary has recycled that segment
		conclude gap
	fi
	conclude replaced
}

# Within a generation, Patroni keeps every acknowledged commit, so the WAL beyond the fork has none.
compare_after_failover() {
	fork=$(find_fork) || exit
	[ -n "$fork" ] || conclude gap
	cut_off "$our_timeline" "$fork" || exit
	find_tail || exit
	[ -n "$tail" ] || conclude gap
	oldest_number=$(segment "00000000$oldest") || exit
	[ "$tail_number" -ge "$oldest_number" ] || conclude gap
	conclude same
}

# Any other new timeline only continues the history if it has all of its WAL.
compare_after_promotion() {
	fork=$(find_fork) || exit
	[ -n "$fork" ] || conclude replaced
	[ $((tail_number * size + length)) -le "$fork" ] || conclude replaced
	hash_tails || exit
	[ "$our_hash" = "$their_hash" ] || conclude replaced
	conclude same
}

# find_fork prints the position at which the primary has left the archive's timeline, or nothing if it was never on it.
find_fork() (
	forks=$(ask "$ORCH_PG_HOST" "SELECT pg_read_file('pg_wal/$their_timeline.history', 0, 1000000, true)") || exit
	lsn=$(echo "$forks" | sed -n "s/^$((0x$our_timeline))\t\([0-9A-F/]*\).*/\1/p") || exit
	[ -z "$lsn" ] || position "$lsn"
)

# hash_tails sets our_hash for the known bytes of the tail, and their_hash, which is empty if the primary lacks it.
hash_tails() {
	their_hash=$(ask "$ORCH_PG_HOST" "SELECT encode(sha256(
		pg_read_binary_file('pg_wal/${tail%.partial}', 0, $length, true)), 'hex')") || return
	head -c "$length" "$tail" >"$run/tail" || return
	our_hash=$(sha256sum "$run/tail") || return
	our_hash=${our_hash%% *}
	rm "$run/tail"
}

# The name of a segment has three parts of eight digits: its timeline, and the high and the low part of its number.
timeline() { printf %.8s "$1"; }
segment() (
	digits=${1%.partial}
	digits=${digits#????????}
	echo $((0x${digits%????????} * (0x100000000 / size) + 0x${digits#????????}))
)

# position LSN prints an LSN as a number.
position() { echo $((0x${1%/*} * 0x100000000 + 0x${1#*/})); }

# segments prints the segments in the current folder, the newest first.
segments() (
	names=$(list_folder . '*' -r -k 1.9,1.24 -k 1.1,1.8) || exit
	echo "$names" | sed -En '/^[0-9A-F]{24}(\.partial)?$/p'
)

# find_tail sets tail to the newest segment that has WAL, if any; tail_number to its number; length to how many of its
# bytes are known; and without_records to the newer segments.
find_tail() {
	without_records=''
	candidates=$(segments) || return
	for tail in $candidates; do
		tail_number=$(segment "$tail") || return
		if [ "$tail" = "${tail%.partial}" ]; then
			length=$size
			return 0
		fi
		record=$(last_record "$tail") || return
		if [ -n "$record" ]; then
			length=$((record % size + 24)) # with the record's header
			return 0
		fi
		without_records="$without_records $tail"
	done
	tail=''
}

# last_record FILE prints the position of the last record in a partial segment, or nothing if it has none.
last_record() (
	link=$run/${1%.partial}
	ln -sf "$PWD/$1" "$link" || exit
	line=$({
		pg_waldump "$link" 2>"$run/waldump"
		echo "status $?" >>"$run/waldump"
	} | tail -n 1) || exit
	rm "$link" || exit
	outcome=$(cat "$run/waldump") || exit

	# pg_waldump also exits with 1 where the WAL ends, so only its message tells that from a failure. See main and
	# search_directory in PostgreSQL's src/bin/pg_waldump/pg_waldump.c.
	case $outcome in
	*'out of memory'*) refuse "pg_waldump lacks the memory to read $1." ;;
	*'could not find a valid record'*'status 1' | *'WAL segment size'*'status 1') exit 0 ;;
	*'error in WAL record'*'status 1' | *'status 0') ;;
	*) refuse "pg_waldump cannot read $1: $outcome" ;;
	esac
	lsn=${line#* lsn: }
	[ "$lsn" != "$line" ] || refuse "pg_waldump has printed no record of $1: $outcome"
	position "${lsn%%,*}"
)

# cut_off TIMELINE POSITION removes what a lost primary has sent to the archive, but not to its successor.
cut_off() (
	# The base backups go first, so that none is left without its WAL.
	folders=$(list_folder .. 'base-*') || exit
	for folder in $folders; do
		exists "../$folder/time" || continue
		end=$(sed -n "s/.*\"Timeline\": $((0x$1)),.*\"End-LSN\": \"\([^\"]*\)\".*/\1/p" \
			"../$folder/data/backup_manifest") || exit
		[ -n "$end" ] || continue # it is from an earlier timeline
		end=$(position "$end") || exit
		if [ "$end" -gt "$2" ]; then
			rm "../$folder/time" || exit
		fi
	done

	fork_number=$(($2 / size))
	files=$(segments) || exit
	for file in $files; do
		case $file in "$1"*) ;; *) continue ;; esac
		file_number=$(segment "$file") || exit
		if [ "$file_number" -gt $fork_number ]; then
			rm "$file" || exit
		elif [ "$file_number" -lt $fork_number ]; then
			break
		elif [ "$file" = "${file%.partial}" ]; then
			mv "$file" "$file.partial" || exit # so that pg_receivewal starts before the fork
		fi
	done
)
