# shellcheck shell=sh source-path=SCRIPTDIR
# The command pitr in the archive's task.
# shellcheck source=common.sh
. "${0%/*}/common.sh"
# shellcheck source=when.sh
. "${0%/*}/when.sh"
# shellcheck source=replay.sh
. "${0%/*}/replay.sh"
# shellcheck source=restore.sh
. "${0%/*}/restore.sh"

usage="Usage: $pitr COMMAND

  ls                    List the times that can be restored.
  restore TIME [--yes]  Take the database back to a time.
  undo [--yes]          Reverse the last restore.
  copy TIME             Start a read-only copy of the database as it was then.
  copy stop             Stop and delete the copy.
  verify                Replay the whole archive.
  dismiss               Accept a gap or replaced data, so that doctor no longer reports it.
  reset [--yes]         Delete the whole archive, and start it again.

TIME is a time in UTC, such as \"2026-03-02 14:02:59\", or with an offset, such as
\"2026-03-02 15:02:59+01:00\". It can also be latest, or end-N for the end of history N."

confirm() {
	! $is_confirmed || return 0
	[ -t 0 ] || refuse "Nothing was changed. To continue, add --yes."
	printf 'Continue? [y/N] '
	read -r answer
	case $answer in y | Y | yes) ;; *) refuse "Nothing was changed." ;; esac
}

lock() {
	exec 8>"$run/command-lock" 9>"$run/lock"
	flock -w 20 8 || refuse "Another pitr command is running: try again when it has ended."
	if ! flock -w 5 9; then # base.sh holds it
		echo "Waiting until the archive has deleted its old history."
		flock -w 600 9 || refuse "The archive is still deleting old history after ten minutes: see \`$logs\`."
	fi
	trap 'discard "$work"' EXIT
	trap 'exit 1' HUP INT PIPE TERM
}

# The copy is a standby without a primary, so it refuses writes, and runs no subscriptions or scheduled jobs.
copy() {
	locate "$1"
	echo "Replaying the archive up to $moment."
	replay "$number" "$base" "$target"
	set_password "$(cat "$POSTGRES_PASSWORD_FILE")"
	pg_ctl stop -s -t 3600 -D "$work/data" || exit
	discard "$run/copy" || exit
	mv "$work" "$run/copy" && touch "$run/copy/data/standby.signal" || exit
	printf '%s\n' 'local all all trust' 'host all all all md5' >"$run/copy/hba" || exit
	serve "$run/copy" --hot_standby=on --listen_addresses='*' --port=5432 \
		--unix_socket_directories=/var/run/postgresql || refuse "Cannot start the copy: $(tail -n 8 "$run/copy/log")"
	say_replayed
	echo "A read-only copy is running at ${ORCH_PG_ARCHIVE_ID#*/}:5432."
	echo "For a prompt, run \`orch exec -it $ORCH_PG_ARCHIVE_ID psql\`. To delete it, run \`$pitr copy stop\`."
}

# dismiss N... ends the warnings about histories, which then stay for three more days.
dismiss() {
	for one; do
		[ ! -e "$archive/$one/notice" ] || { touch "$archive/$one/closed" && rm "$archive/$one/notice"; } || exit
	done
}

reset() {
	ask "$ORCH_PG_HOST" SELECT >/dev/null || refuse "Nothing was deleted, because the database doesn't respond."
	echo "This deletes the whole archive. Only the backups of its volume will have earlier times."
	echo "To keep one of the current state, first run \`orch backup run $ORCH_PG_ARCHIVE_ID\`."
	confirm
	touch "$run/reset" || exit # for receive.sh
	seconds_left=600
	while [ -e "$run/reset" ]; do
		[ $seconds_left -gt 0 ] || refuse "The archive isn't empty after ten minutes: see \`$logs\`."
		seconds_left=$((seconds_left - 1))
		sleep 1
	done
	echo "The archive is empty. \`$pitr ls\` shows when it has a new base backup."
}

token=$(now) || exit
is_confirmed=false command=$1 words=''
[ $# = 0 ] || shift
for word; do # a time may come without quotes
	case $word in --yes | -y) is_confirmed=true ;; *) words=${words:+$words }$word ;; esac
done
case $command in restore | undo | dismiss | reset)
	[ -w "$archive" ] || refuse "A console can only read the archive, so use \`$pitr $command\`. If the archive is" \
		"scaled to 0, first run \`orch service scale $ORCH_PG_ARCHIVE_ID=1\`."
	;;
esac
case $command:$words in
ls:) list ;;
restore:?*) lock && restore "$words" ;;
undo:) lock && undo ;;
copy:stop) lock && discard "$run/copy" && echo "There is no copy now." ;;
copy:?*) lock && copy "$words" ;;
verify:) lock && verify ;;
dismiss:)
	numbers=$(histories) || exit
	# shellcheck disable=SC2086 # a list
	dismiss $numbers
	echo "The warnings are dismissed. Histories that have ended stay for three more days."
	;;
reset:) lock && reset ;;
help: | --help: | -h:) echo "$usage" ;;
*) refuse "$usage" ;;
esac
