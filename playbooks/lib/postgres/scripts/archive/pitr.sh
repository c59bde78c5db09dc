# shellcheck shell=dash source-path=SCRIPTDIR
# The command pitr in the archive's task.
# shellcheck source=common.sh
. "${0%/*}/common.sh"
# shellcheck source=when.sh
. "${0%/*}/when.sh"
# shellcheck source=replay.sh
. "${0%/*}/replay.sh"
# shellcheck source=switch.sh
. "${0%/*}/switch.sh"
# shellcheck source=restore.sh
. "${0%/*}/restore.sh"

usage="Usage: $PITR COMMAND

  ls                    List the times that can be restored.
  restore TIME [--yes]  Take the database back to a time.
  undo [--yes]          Reverse the last restore.
  copy TIME             Start a read-only copy of the database as it was then.
  copy stop             Stop and delete the copy.
  verify                Replay the whole archive.
  dismiss               Accept a gap or replaced data, so that doctor no longer reports it.
  reset [--yes]         Delete the whole archive, and start it again.

TIME is a time in UTC, such as \"2026-03-02 14:02:59\", or with an offset, such as
\"2026-03-02 15:02:59+01:00\". It can also be latest, or end-N for the end of history N.

To take the applications and their files back as well, use
\`orch volume restore ${DATABASE_ID%/*} --at TIME\`."

# lock keeps other commands and the pruning out until this script exits.
# Deletes: $WORK, at that exit.
lock() {
	exec 8>"$RUN/command-lock" 9>"$RUN/lock"
	flock -w 20 8 || refuse "Another pitr command is running: try again when it has ended."
	if ! flock -w 5 9; then # base.sh holds it
		echo "Waiting until the archive has deleted its old history."
		flock -w 600 9 || refuse "The archive is still deleting old history after ten minutes: see \`$LOGS\`."
	fi
	trap 'discard "$WORK"' EXIT
	# A signal to this shell alone waits for the current command or subshell, such as locate or serve. Nothing after
	# that is started.
	trap 'exit 1' HUP INT PIPE TERM
}

# copy TEXT serves the database as it was at the time that an operator has typed. The copy is a standby without a
# primary, so it refuses writes, and runs no subscriptions or scheduled jobs.
# Deletes: the previous $WORK, and once the replay has succeeded, the previous copy.
copy() {
	local text="$1" point number base target moment replayed
	point=$(locate "$text") || exit
	read -r number base target <<-END || exit
		$point
	END
	moment=$(describe_target "$number" "$target") || exit
	echo "Replaying the archive up to $moment."
	replay "$number" "$base" "$target"
	replayed=$(last_replayed_time) || exit
	set_password "$(cat "$POSTGRES_PASSWORD_FILE")"
	pg_ctl stop -s -t 3600 -D "$WORK/data" || exit
	discard "$RUN/copy" || exit
	mv "$WORK" "$RUN/copy" || exit
	touch "$RUN/copy/data/standby.signal" || exit
	printf '%s\n' 'local all all trust' 'host all all all md5' >"$RUN/copy/hba" || exit
	serve "$RUN/copy" --hot_standby=on --listen_addresses='*' --port=5432 \
		--unix_socket_directories=/var/run/postgresql || refuse "Cannot start the copy: $(tail -n 8 "$RUN/copy/log")"
	say_replayed "$replayed"
	echo "A read-only copy is running at ${ORCH_PG_ARCHIVE_ID#*/}:5432."
	echo "For a prompt, run \`orch exec -it $ORCH_PG_ARCHIVE_ID psql\`. To delete it, run \`$PITR copy stop\`."
}

# dismiss_all ends the warnings about all histories.
# Deletes: their notices.
dismiss_all() {
	local numbers number
	numbers=$(histories) || exit
	for number in $numbers; do
		dismiss "$number"
	done
	echo "The warnings are dismissed. Histories that have ended stay for three more days."
}

# reset CONSENT starts the archive again. It refuses while the database is down, as the archive may be all that is left.
# Deletes: every history, through receive.sh.
reset() {
	local consent="$1" seconds_left
	run_sql "$ORCH_PG_HOST" SELECT >/dev/null || refuse "Nothing was deleted, because the database doesn't respond."
	echo "This deletes the whole archive. Only the backups of its volume will have earlier times."
	echo "To keep one of the current state, first run \`orch backup run $ORCH_PG_ARCHIVE_ID\`."
	confirm "$consent"
	touch "$RUN/reset" || exit # for receive.sh
	seconds_left=600
	while [ -e "$RUN/reset" ]; do
		[ $seconds_left -gt 0 ] || refuse "The archive isn't empty after ten minutes: see \`$LOGS\`."
		seconds_left=$((seconds_left - 1))
		sleep 1
	done
	echo "The archive is empty. \`$PITR ls\` shows when it has a new base backup."
}

main() {
	local command="$1" consent=ask operand='' token word
	token=$(now) || exit
	[ $# = 0 ] || shift
	for word; do
		case $word in
		--yes | -y) consent=given ;;
		*) operand=${operand:+$operand }$word ;; # a time may come without quotes, as several words
		esac
	done
	case $command in
	restore | undo | dismiss | reset)
		[ -w "$ARCHIVE" ] || refuse "A console can only read the archive, so use \`$PITR $command\`. If the archive" \
			"is scaled to 0, first run \`orch service scale $ORCH_PG_ARCHIVE_ID=1\`."
		;;
	esac
	case $command:$operand in
	ls:) list ;;
	restore:?*) lock && restore "$operand" "$token" "$consent" ;;
	undo:) lock && undo "$token" "$consent" ;;
	copy:stop) lock && discard "$RUN/copy" && echo "There is no copy now." ;;
	copy:?*) lock && copy "$operand" ;;
	verify:) lock && verify ;;
	dismiss:) dismiss_all ;;
	reset:) lock && reset "$consent" ;;
	help: | --help: | -h:) echo "$usage" ;;
	*) refuse "$usage" ;;
	esac
}

main "$@"
