# shellcheck shell=sh source-path=SCRIPTDIR
# The archive's health check. It always passes, because its commands are needed most while the database is down, and
# leaves problems to `orch doctor`.
# shellcheck source=common.sh
. "${0%/*}/common.sh"
exec 2>/dev/null # a warning must be the first line of the output

warn() {
	printf 'orch-warning: %s\n%s\n' "$1" "$2"
	exit 0
}

warn_from() { [ ! -s "$1" ] || warn "$(head -n 1 "$1")" "$(tail -n 1 "$1")"; }

# notice KIND sets number to the newest history that has ended for that reason, and last to its end.
notice() {
	for number in $(histories -r); do
		! grep -qs "$1" "$archive/$number/notice" || { last=$(show_second "$(last_of "$number")") && return; }
	done
	return 1
}

if [ -e "$run/well" ] && ! is_newer "$run/well" 1; then # a failover takes less than a minute
	warn_from "$run/problem"
	warn "the archive is more than a minute behind the database" "see \`$logs\`"
fi
! notice replaced || warn "the database has other data now, and may lack commits that the archive has, up to $last" \
	"stop your applications, as their newer writes are dropped, and run \`$pitr restore end-$number --yes\`; or keep \
the current data with \`$pitr dismiss\`"
forbidden=$(forbidden_file)
[ -z "$forbidden" ] || warn "the archive cannot read $forbidden, so some times can't be restored" \
	"make it readable for the user postgres, and run \`$pitr verify\`"
warn_from "$run/base-problem"
! notice gap || warn "the archive has a gap after $last, because the database no longer had the WAL that it needed" \
	"a new base backup ends the gap; raise wal_keep_size in settings if it recurs, and run \`$pitr dismiss\`"
if [ -e "$run/well" ] && ! is_newer "$run/begun" 1 && [ -z "$(bases "$(newest_history)")" ]; then
	warn "the archive has no base backup of the current data yet" "wait for it, or see \`$logs\`"
fi
[ ! -e "$run/prune-failed" ] || warn "the archive's last attempt to delete old history has failed" \
	"it tries again each minute, and grows until that succeeds; see \`$logs\`"
