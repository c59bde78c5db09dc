# shellcheck shell=dash
# Chooses the history that the primary's WAL belongs in. Part of receive.sh.

# describe_primary prints the line that other functions take as PRIMARY. Its words are:
#   started     when the server has started, which tells it from any other server
#   current     the name of the segment that it is writing
#   oldest      the name of the oldest segment that it still has, without the timeline
#   size        the size of its segments
#   system      its system identifier, which initdb has chosen
#   token       the token of the switch or the replay that has given it its data, or 0; see switch.sh
#   generation  its cluster_name, which Patroni sets to the generation; for a single server, it is empty
describe_primary() {
	run_sql "$ORCH_PG_HOST" "SELECT extract(epoch FROM pg_postmaster_start_time()),
		pg_walfile_name(pg_current_wal_lsn()),
		(SELECT min(substr(name, 9)) FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{24}$'),
		bytes_per_wal_segment, system_identifier, coalesce(pg_read_file('orch_restore', 0, 99, true), '0'),
		current_setting('cluster_name') FROM pg_control_system(), pg_control_init()"
}

# resume PRIMARY makes sure that the newest history is one that the primary continues, by starting one if necessary.
# After a failure, it can be repeated.
# Deletes: what compare and end_history do.
resume() {
	local primary="$1" number verdict
	number=$(newest_history) || return
	if [ -n "$number" ]; then
		verdict=$(compare "$ARCHIVE/$number" "$primary") || return
		if [ "$verdict" = same ]; then
			open_history "$ARCHIVE/$number" "$primary"
			return
		fi
		end_history "$number" "$verdict" || return
	fi
	begin_history "$primary"
}

# end_history N VERDICT closes the newest history.
# Deletes: that whole history, if nothing can be restored from it. The verdict then applies to the newest usable one.
end_history() (
	number=$1 verdict=$2
	usable=$(newest_usable) || exit
	if [ -n "$usable" ]; then
		# The notice "replaced" keeps a history from expiring, so a later gap must not overwrite it.
		if [ "$verdict" != intended ] && ! is_replaced "$usable"; then
			replace_file "$ARCHIVE/$usable/notice" "$verdict" || exit
		fi
		touch "$ARCHIVE/$usable/closed" || exit
	fi
	if [ "$usable" != "$number" ]; then
		rm -f "$ARCHIVE/$number/source" || exit # first, so that half of a history is never continued
		rm -rf "${ARCHIVE:?}/$number"
	fi
)

# begin_history PRIMARY adds an empty history.
# Deletes: the warnings about the previous history's base backup and WAL.
begin_history() {
	local primary="$1" newest number
	newest=$(newest_history) || return
	number=$((${newest:-0} + 1))
	rm -f "$RUN/base-problem" "$RUN/hole"
	touch "$RUN/begun"
	echo "orch: starting history $number"
	open_history "$ARCHIVE/$number" "$primary"
}

# open_history HISTORY PRIMARY creates the folders for the WAL, and records its source for the next comparison.
open_history() {
	local history="$1" primary="$2" system token generation
	read -r _ _ _ _ system token generation <<-END || return
		$primary
	END
	mkdir -p "$history/wal" "$history/open" || return
	replace_file "$history/source" "$system $token $generation"
}
