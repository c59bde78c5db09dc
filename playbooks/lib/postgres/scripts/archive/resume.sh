# shellcheck shell=sh disable=SC2154
# Decides whether the primary continues the newest history. If its data has been replaced, pg_receivewal would
# overwrite commits or mix two histories without an error. Part of receive.sh.

# resume sets history to the folder that the WAL belongs in, and started to the start time of the primary.
resume() {
	said=$(ask "$ORCH_PG_HOST" "SELECT extract(epoch FROM pg_postmaster_start_time()),
		pg_walfile_name(pg_current_wal_lsn()),
		(SELECT min(substr(name, 9)) FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{24}$'),
		bytes_per_wal_segment, system_identifier, coalesce(pg_read_file('orch_restore', 0, 99, true), '0'),
		current_setting('cluster_name') FROM pg_control_system(), pg_control_init()") || return
	# shellcheck disable=SC2034 # for receive.sh
	read -r started current oldest size system switched generation <<-END
		$said
	END
	[ -n "$ORCH_PG_MEMBERS" ] || on_server "$ORCH_PG_HOST" admit >/dev/null || return
	number=$(histories | tail -n 1)
	history=$archive/${number:=1}
	verdict=intended
	if [ -s "$history/source" ] && [ ! -e "$history/closed" ]; then
		verdict=$(compare) || return
	fi
	[ "$verdict" = same ] || begin "$verdict" || return
	mkdir -p "$history/wal" "$history/open" && put "$history/source" "$system $switched $generation"
}

# begin REASON ends the newest history, and starts another.
begin() {
	number=$(newest_usable)
	if [ -n "$number" ]; then
		notice=$archive/$number/notice
		[ "$1" = intended ] || grep -qs replaced "$notice" || put "$notice" "$1" || return
		touch "$archive/$number/closed" || return
	fi
	[ -n "$(bases "${history##*/}")" ] || rm -rf "$history"
	history=$archive/$(($(histories | tail -n 1) + 1))
	rm -f "$run/base-problem"
	touch "$run/begun"
	echo "orch: starting history ${history##*/}"
}

# compare prints "same", or why the history ends: "gap", "replaced" or "intended".
compare() (
	read -r old_system old_switched old_generation <"$history/source"
	[ "$switched" -le "$old_switched" ] || exec echo intended
	[ "$old_system" = "$system" ] || exec echo replaced
	cd "$history/wal" || exit
	repair
	find_tail || exec echo intended # it has nothing to continue

	# Within a generation, Patroni keeps every acknowledged commit.
	is_failover=false
	[ -z "$generation" ] || [ "$generation" != "$old_generation" ] || is_failover=true
	if [ "$(timeline "$tail")" != "$(timeline "$current")" ]; then
		forks=$(ask "$ORCH_PG_HOST" "SELECT pg_read_file('pg_wal/$(timeline "$current").history', 0, 1000000,
			true)") || exit
		fork=$(echo "$forks" | sed -n "s/^$((0x$(timeline "$tail")))\t\([0-9A-F/]*\).*/\1/p")
		[ -n "$fork" ] || { $is_failover && exec echo gap; } || exec echo replaced
		if $is_failover; then
			cut_off "$(timeline "$tail")" "$(position "$fork")"
			find_tail && [ "$(segment "$tail")" -ge "$(segment "00000000$oldest")" ] || exec echo gap
			exec echo same
		fi
		[ $(($(segment "$tail") * size + length)) -le "$(position "$fork")" ] || exec echo replaced
	fi
	theirs=$(ask "$ORCH_PG_HOST" "SELECT encode(sha256(pg_read_binary_file('pg_wal/${tail%.*}', 0, $length, true)),
		'hex')") || exit
	[ "$theirs  -" != "$(head -c "$length" "$tail" | sha256sum)" ] || exec echo same
	[ -z "$fork$theirs" ] && [ "$(segment "$tail")" -lt "$(segment "$current")" ] || exec echo replaced
	echo gap
)

# These take apart the name of a segment, and turn an LSN into a number.
timeline() { printf %.8s "$1"; }
segment() { echo $((0x$(echo "$1" | cut -c9-16) * (0x100000000 / size) + 0x$(echo "$1" | cut -c17-24))); }
position() { echo $((0x${1%/*} * 0x100000000 + 0x${1#*/})); }

# repair undoes what a backup of the running archive, or a full disk, has left.
repair() {
	for file in ../open/*; do
		[ ! -e "$file" ] || [ -e "${file##*/}" ] || [ -e "${file##*/}.partial" ] || ln "$file" "${file##*/}.partial"
		rm -f "$file"
	done
	for file in *.partial; do
		if [ -e "${file%.*}" ]; then rm "$file"; else truncate -c -s "$size" "$file"; fi
	done
}

# find_tail sets tail to the newest segment that has WAL, and length to the number of its bytes that are known.
find_tail() {
	for tail in $(printf '%s\n' * | grep -E '^[0-9A-F]{24}(\.partial)?$' | sort -r -k 1.9,1.24 -k 1.1,1.8); do
		length=$size
		[ "$tail" != "${tail%.*}" ] || return 0
		ln -sf "$PWD/$tail" "$run/${tail%.*}"
		record=$(pg_waldump "$run/${tail%.*}" 2>/dev/null | tail -n 1 | sed -n 's/.* lsn: \([0-9A-F/]*\), prev .*/\1/p')
		rm "$run/${tail%.*}"
		[ -z "$record" ] || { length=$(($(position "$record") % size + 24)) && return; } # with the record's header
		rm "$tail"
	done
	return 1
}

# cut_off TIMELINE POSITION removes what a lost primary has sent to the archive, but not to its successor.
cut_off() {
	for file in $(printf '%s\n' "$1"* | grep -v history | sort -r); do
		[ "$(segment "$file")" -gt $(($2 / size)) ] || break
		rm "$file"
	done
	[ "$(segment "$file")" != $(($2 / size)) ] || [ "$file" != "${file%.*}" ] || mv "$file" "$file.partial"
	for file in ../base-*/time; do
		end=$(sed -n "s/.*\"Timeline\": $((0x$1)),.*\"End-LSN\": \"\([^\"]*\)\".*/\1/p" \
			"${file%/*}/data/backup_manifest" 2>/dev/null)
		[ -z "$end" ] || [ "$(position "$end")" -le "$2" ] || rm "$file"
	done
}
