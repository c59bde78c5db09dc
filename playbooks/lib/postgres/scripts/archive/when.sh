# shellcheck shell=sh disable=SC2154,SC2034
# Finds the history and the base backup for a time that an operator has typed. Part of pitr.sh.

# list prints the times that can be restored. It fails if it has to leave out a history.
list() (
	numbers=$(histories) || refuse "Cannot read the archive. $(way_out)"
	unreadable=''
	is_empty=true
	for number in $numbers; do
		if ! span=$(span_of "$number"); then
			unreadable=$number
		elif [ -n "$span" ]; then
			echo "History $number: $span"
			is_empty=false
		fi
	done
	[ -z "$unreadable" ] || refuse "Cannot read history $unreadable. $(way_out)"
	forbidden=$(forbidden_file)
	[ -z "$forbidden" ] || refuse "Some of these times can't be restored until the user postgres may read $forbidden."
	if $is_empty; then
		echo "The archive has no base backup yet; \`$logs\` shows its progress."
	fi
)

# span_of N prints the times that a history covers, or nothing if it can't be restored yet.
span_of() (
	usable=$(bases "$1") || exit
	[ -n "$usable" ] || exit 0
	last=$(last_of "$1") || exit
	from=$(show "${usable%% *}") || exit
	to=$(show_second "$last") || exit
	echo "from $from to $to"
)

refuse_time() {
	list >&2
	refuse "$@"
}

# locate TEXT sets number, base, target, which is empty for the end of a history, and moment, which describes it.
locate() {
	target=''
	case $1 in
	latest) number=$(newest_usable) || refuse_time "Cannot read the newest history. To use another one, write end-N." ;;
	end-*) number=$(histories | grep -Fx -e "${1#end-}") ;;
	*) locate_time "$1" ;;
	esac
	[ -n "$number" ] || refuse_time "The archive has no such history."
	usable=$(bases "$number") || refuse "Cannot read history $number. $(way_out)"
	base=$(printf '%s\n' "$usable" | while read -r time folder; do
		if [ -z "$target" ] || [ "$time" -le "$target" ]; then echo "$folder"; fi
	done | tail -n 1) || exit
	[ -n "$base" ] || refuse_time "The archive has no such history."
	if [ -n "$target" ]; then
		moment=$(show "$target") || exit
	else
		last=$(last_of "$number") || exit
		moment="the end of history $number, at about $(show_second "$last")" || exit
	fi
}

locate_time() {
	day='[0-9]{4}-[0-9]{2}-[0-9]{2}' clock='[0-9]{2}:[0-9]{2}(:[0-9]{2}(\.[0-9]{1,9})?)?'
	! printf %s "$1" | grep -Eqzx "${day}[ T]$clock ?(Z|UTC|[+-](0[0-9]|1[0-4])(:?[0-5][0-9])?)?" ||
		target=$(date -d "$1" +%s%6N 2>/dev/null | sed 's/^0*\(.\)/\1/')
	[ -n "$target" ] || refuse "Cannot understand the time \"$1\". Write it as \"$(show_second "$(now)")\"," \
		"or with an offset such as +01:00 in place of UTC."
	[ "$target" -le "$(now)" ] || refuse "$(show "$target") is in the future: it is $(show_second "$(now)") now." \
		"If you mean your local time, add its offset, such as +01:00."
	for _ in $(seq 60); do # the archive is a few seconds behind
		newest=$(newest_history) || exit
		if [ -n "$newest" ]; then
			last=$(last_of "$newest") || break # an older history may still have that time
			[ "$last" -le "$target" ] || break
		fi
		is_newer "$run/well" 1 || break
		sleep 0.5
	done
	before=''
	unreadable=''
	numbers=$(histories) || exit
	for number in $numbers; do
		if ! usable=$(bases "$number"); then
			unreadable=$number # another one may still have that time
			continue
		fi
		[ -n "$usable" ] || continue
		[ "${usable%% *}" -le "$target" ] || continue
		last=$(last_of "$number") || exit
		[ "$last" -le "$target" ] || return 0
		before=$number
	done
	[ -z "$unreadable" ] || refuse_time "History $unreadable may have that time, but can't be read."
	[ -z "$before" ] || refuse_time "The archive doesn't have $(show "$target"). For the last state that it has" \
		"before that, use end-$before in place of the time."
	refuse_time "The archive begins after $(show "$target"). Its backups may have older times:" \
		"\`orch backup ls $ORCH_PG_ARCHIVE_ID\` lists them, and docs/point-in-time.md explains how to use one."
}
