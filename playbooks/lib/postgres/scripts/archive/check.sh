# shellcheck shell=dash source-path=SCRIPTDIR
# The archive's health check. It always passes, because its commands are needed most while the database is down, and
# leaves problems to `orch doctor`.
# shellcheck source=common.sh
. "${0%/*}/common.sh"
exec 2>/dev/null # a warning must be the first line of the output

# warn PROBLEM ADVICE ends the check, so the problems below are in the order of their urgency.
warn() {
	printf 'orch-warning: %s\n%s\n' "$1" "$2"
	exit 0
}

# warn_from FILE reports the warning that another script has left, if there is one.
warn_from() { [ ! -s "$1" ] || warn "$(head -n 1 "$1")" "$(tail -n 1 "$1")"; }

# warn_of_notice VERDICT reports the newest history that has ended as "replaced" or with a "gap", if there is one.
warn_of_notice() {
	local verdict="$1" number last
	for number in $(histories -r); do
		grep -qs "$verdict" "$ARCHIVE/$number/notice" || continue
		last=$(format_second "$(last_commit_time "$number")") || continue
		case $verdict in
		replaced) warn_of_replaced_data "$number" "$last" ;;
		gap) warn_of_gap "$last" ;;
		esac
	done
}

# warn_of_replaced_data N LAST
warn_of_replaced_data() {
	local number="$1" last="$2"
	warn "the database has other data now, and may lack commits that the archive has, up to $last" \
		"stop your applications, as their newer writes are dropped, and run \`$PITR restore end-$number --yes\`; or \
keep the current data with \`$PITR dismiss\`"
}

# warn_of_gap LAST
warn_of_gap() {
	warn "the archive has a gap after $1, because the database no longer had the WAL that it needed" \
		"a new base backup ends the gap; raise wal_keep_size in settings if it recurs, and run \`$PITR dismiss\`"
}

has_receiver_started() { [ -e "$RUN/well" ]; }

# is_switching reports whether a command holds the lock of announce_switch.
is_switching() {
	local held=75
	[ -e "$RUN/switching" ] || return 1
	flock --shared --nonblock --conflict-exit-code $held "$RUN/switching" true
	[ $? = $held ]
}

# A switch looks like an outage, and the advice for that could replace the data once more.
if is_switching; then
	warn "a restore is in progress: pitr is restarting $DATABASE_ID on other data" \
		"wait until that command has ended before you follow any other advice about the database"
fi
if has_receiver_started && ! is_newer "$RUN/well" 1; then # a failover takes less than a minute
	warn_from "$RUN/problem"
	warn "the archive is more than a minute behind the database" "see \`$LOGS\`"
fi
warn_of_notice replaced
forbidden=$(forbidden_file)
[ -z "$forbidden" ] || warn "the archive cannot read $forbidden, so some times can't be restored" \
	"make it readable for the user postgres, and run \`$PITR verify\`"
warn_from "$RUN/hole"
warn_from "$RUN/base-problem"
warn_of_notice gap
if has_receiver_started && ! is_newer "$RUN/begun" 1 && [ -z "$(bases "$(newest_history)")" ]; then
	warn "the archive has no base backup of the current data yet" "wait for it, or see \`$LOGS\`"
fi
[ ! -e "$RUN/prune-failed" ] || warn "the archive's last attempt to delete old history has failed" \
	"it tries again each minute, and grows until that succeeds; see \`$LOGS\`"
# Backups start every two minutes, but one at a time, and the one that uploads a base backup can take much longer.
if [ -e "$RUN/backup-begun" ] && ! is_newer "$RUN/backup-begun" 4; then
	warn "the archive's backups are behind, so losing all servers now may cost more than five minutes of commits" \
		"this is normal while a large base backup is uploaded; see \`orch backup ls $ORCH_PG_ARCHIVE_ID\`"
fi
