# shellcheck shell=dash source-path=SCRIPTDIR
# Turns a copy of the archive into the volume of a server; see api.HistorySpec. It sets no passwords, because the
# servers do that whenever they start. Three instances take data without the file "generation" for new, and copy it.
# shellcheck source=../generated/common.sh
. "${0%/*}/common.sh"
# shellcheck source=../generated/partial.sh
. "${0%/*}/partial.sh"
# shellcheck source=../generated/replay.sh
. "${0%/*}/replay.sh"
# shellcheck source=spans.sh
. "${0%/*}/spans.sh"

# choose_span WANTED TARGET prints the id of the span to replay. Both arguments may be empty.
choose_span() (
	wanted=$1 target=$2
	spans=$(list_spans) || exit
	[ -n "$spans" ] || refuse "This backup of the archive has nothing that PostgreSQL $installed_version can replay."
	chosen=''
	while read -r id from to; do
		[ -z "$wanted" ] || [ "$id" = "$wanted" ] || continue
		if [ -z "$target" ]; then
			chosen=$id
		elif [ "$from" -le "$target" ]; then
			chosen=$id # even if it ends before the target, as its WAL may reach a little further
			[ "$to" -lt "$target" ] || break
		fi
	done <<-END
		$spans
	END
	[ -n "$chosen" ] || refuse "This backup of the archive doesn't have" \
		"${target:+$(format_time "$target") in }the required history. \`$PITR ls\` lists the archive's times."
	echo "$chosen"
)

# is_superseded N reports whether the database was given other data after a history.
is_superseded() {
	exists "$ARCHIVE/$1/closed" || return 1
	! grep -qsx gap "$ARCHIVE/$1/notice"
}

# new_token prints a token that the archive's receiver takes for an intended switch, even if this node's clock is slow.
new_token() (
	token=$(now) || exit
	numbers=$(histories) || exit
	for number in $numbers; do
		read -r _ known _ <"$ARCHIVE/$number/source" || continue # the receiver can't compare with it either
		if [ "$known" -ge "$token" ]; then
			token=$((known + 1))
		fi
	done
	echo "$token"
)

# choose_base N TARGET prints the intact base backup with the shortest replay.
choose_base() (
	number=$1 target=$2
	usable=$(bases "$number") || exit
	newest_first=$(echo "$usable" | sort -rn) || exit
	while read -r time base; do
		[ -z "$target" ] || [ "$time" -le "$target" ] || continue
		if pg_verifybackup -q --no-parse-wal "$base/data" >&2; then
			echo "$base"
			exit
		fi
	done <<-END
		$newest_first
	END
	refuse "History $number has no intact base backup for that time. $(backup_advice)"
)

# make_room N BASE
# Deletes: all that a replay from that base backup doesn't need.
make_room() {
	local number="$1" base="$2"
	find "$ARCHIVE" -mindepth 1 -maxdepth 1 ! -name "$number" ! -path "$TMPDIR" -exec rm -rf {} + || exit
	find "$ARCHIVE/$number" -mindepth 1 -maxdepth 1 -name 'base-*' ! -path "$base" -exec rm -rf {} + || exit
}

# repair_wal N BASE pads a segment that a backup or a full disk has cut short, as PostgreSQL would refuse it.
# Deletes: what repair_partials does.
repair_wal() {
	local number="$1" base="$2" size
	size=$(pg_controldata "$base/data" | sed -n 's/^Bytes per WAL segment: *//p')
	[ -n "$size" ] || refuse "A base backup of history $number is damaged. $(backup_advice)"
	repair_partials "$ARCHIVE/$number" "$size" || exit
}

# ends_by N BASE TARGET reports whether a history has no commit after a time. PostgreSQL only stops at such a commit,
# and fails without one. `last` is a few seconds behind the WAL, so beyond that, only a replay can tell.
# Deletes: the previous $WORK.
ends_by() {
	local number="$1" base="$2" target="$3" last stop_at
	last=$(last_commit_time "$number") || exit
	[ "$target" -gt "$last" ] || return 1
	stop_at=$(format_time "$target") || exit
	# If it fails for another reason, so does the replay that follows, which then explains that.
	(replay_once "$number" "$base" '' "--recovery_target_time=$stop_at") 2>/dev/null
	grep -qs 'recovery ended before configured recovery target was reached' "$WORK/log"
}

# replay_to_end N BASE starts a server in $WORK with all commits, or exits.
# Deletes: the previous $WORK, and the base backup, which becomes the server's data.
replay_to_end() {
	local number="$1" base="$2"
	discard "$WORK" || exit
	mkdir "$WORK" || exit
	mv "$base/data" "$WORK/data" || exit
	recover_work "$number"
}

# replay_to_time N BASE TARGET starts a server in $WORK with the commits up to a time, or exits. That can take several
# replays, so each gets a copy of the base backup.
replay_to_time() {
	local number="$1" base="$2" target="$3"
	replay "$number" "$base" "$target"
	# Without their user or their database, the servers would never become ready.
	psql -Xq -h "$WORK" -p 5433 -c SELECT >/dev/null || refuse_login
}

# install_data N TOKEN stops the server, and leaves its data as the only content of the volume.
# Deletes: the history, these scripts, and what the replay has left in the data.
install_data() {
	local number="$1" token="$2" data="$ARCHIVE/pgdata"
	pg_ctl stop -s -m fast -t 3600 -D "$WORK/data" || exit
	# pg_ctl also succeeds if the server fails in its last checkpoint, as on a full disk.
	pg_controldata "$WORK/data" | grep -qx 'Database cluster state: *shut down' ||
		refuse "PostgreSQL has failed to shut down after the replay: $(tail -n 5 "$WORK/log")"
	mv -T "$WORK/data" "$data" || exit
	rm -f "$data/backup_label.old" "$data/postmaster.opts" || exit # Patroni would reuse the replay's options
	printf %s "$token" >"$data/orch_restore" || exit
	rm -rf "${ARCHIVE:?}/$number" "$TMPDIR" || exit
}

main() {
	local wanted="$ORCH_REPLAY_SPAN" target="$ORCH_REPLAY_UNTIL" span number token base reached
	case $target in *[!0-9]*) refuse "ORCH_REPLAY_UNTIL must be in microseconds since 1970, not \"$target\"." ;; esac
	span=$(choose_span "$wanted" "$target") || exit
	number=${span%%-*}
	if [ -z "$wanted$target" ] && is_superseded "$number"; then # it would bring discarded data back
		refuse "The database was given other data after $(format_second "$(last_commit_time "$number")"), and this" \
			"backup of the archive has no base backup of that data. Name a time with --at, or a dump with --backup."
	fi
	token=$(new_token) || exit
	base=$(choose_base "$number" "$target") || exit
	make_room "$number" "$base"
	repair_wal "$number" "$base"

	trap 'discard "$WORK"' EXIT
	trap 'exit 1' HUP INT TERM
	# If the history ends before the target, the engine decides whether that is as much as its plan has promised.
	if [ -z "$target" ] || ends_by "$number" "$base" "$target"; then
		replay_to_end "$number" "$base"
		reached=$(last_replayed_time) || exit
	else
		replay_to_time "$number" "$base" "$target"
		reached=$target
	fi
	install_data "$number" "$token"
	echo "$span $reached" >"$ARCHIVE/.orch-replayed" || exit
}

main
