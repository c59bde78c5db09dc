# shellcheck shell=dash
# Finds the history and the base backup for a time that an operator has typed. Part of pitr.sh.

# list prints the times that can be restored. It fails if it has to leave out a history.
list() (
	numbers=$(histories) || refuse "Cannot read the archive. $(backup_advice)"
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
	[ -z "$unreadable" ] || refuse "Cannot read history $unreadable. $(backup_advice)"
	forbidden=$(forbidden_file)
	[ -z "$forbidden" ] || refuse "Some of these times can't be restored until the user postgres may read $forbidden."
	if $is_empty; then
		echo "The archive has no base backup yet; \`$LOGS\` shows its progress."
	fi
)

# span_of N prints the times that a history covers, or nothing if it can't be restored yet.
span_of() (
	usable=$(bases "$1") || exit
	[ -n "$usable" ] || exit 0
	last=$(last_commit_time "$1") || exit
	from=$(format_time "${usable%% *}") || exit
	to=$(format_second "$last") || exit
	echo "from $from to $to"
)

# refuse_time MESSAGE... exits with the times that can be restored, and a message.
refuse_time() {
	list >&2
	refuse "$@"
}

# locate TEXT prints "N BASE TARGET", the arguments for a replay. TARGET is a time, or empty for the end of the history.
locate() (
	text=$1
	target=''
	case $text in
	latest) number=$(newest_usable) || refuse_time "Cannot read the newest history. To use another one, write end-N." ;;
	end-*) number=$(histories | grep -Fx -e "${text#end-}") ;;
	*)
		target=$(parse_time "$text") || exit
		await_archived "$target" || exit
		number=$(history_at "$target") || exit
		;;
	esac
	[ -n "$number" ] || refuse_time "The archive has no such history."
	base=$(newest_base "$number" "$target") || exit
	[ -n "$base" ] || refuse_time "The archive has no such history."
	echo "$number $base $target"
)

# newest_base N TARGET prints the base backup with the shortest replay to a target, if there is one.
newest_base() (
	number=$1 target=$2
	usable=$(bases "$number") || refuse "Cannot read history $number. $(backup_advice)"
	printf '%s\n' "$usable" | while read -r time base; do
		if [ -z "$target" ] || [ "$time" -le "$target" ]; then
			echo "$base"
		fi
	done | tail -n 1
)

# describe_target N TARGET prints a target for an operator.
describe_target() (
	number=$1 target=$2
	if [ -n "$target" ]; then
		format_time "$target"
		exit
	fi
	last=$(last_commit_time "$number") || exit
	end=$(format_second "$last") || exit
	echo "the end of history $number, at about $end"
)

# parse_time TEXT prints a time that isn't in the future.
parse_time() (
	text=$1
	day='[0-9]{4}-[0-9]{2}-[0-9]{2}'
	clock='[0-9]{2}:[0-9]{2}(:[0-9]{2}(\.[0-9]{1,9})?)?'
	zone='Z|UTC|[+-](0[0-9]|1[0-4])(:?[0-5][0-9])?'
	time=''
	# By itself, date would also guess what "yesterday" or "3" means.
	if printf %s "$text" | grep -Eqzx "${day}[ T]$clock ?($zone)?"; then
		time=$(date -d "$text" +%s%6N 2>/dev/null | sed 's/^0*\(.\)/\1/') # with a leading zero, it would be octal
	fi
	[ -n "$time" ] || refuse "Cannot understand the time \"$text\". Write it as \"$(format_second "$(now)")\"," \
		"or with an offset such as +01:00 in place of UTC."
	[ "$time" -le "$(now)" ] ||
		refuse "$(format_time "$time") is in the future: it is $(format_second "$(now)") now." \
			"If you mean your local time, add its offset, such as +01:00."
	echo "$time"
)

# await_archived TIME waits up to 30 seconds for a later commit, because the archive is a few seconds behind.
await_archived() (
	target=$1
	for _ in $(seq 60); do
		newest=$(newest_history) || exit
		if [ -n "$newest" ]; then
			last=$(last_commit_time "$newest") || break # an older history may still have that time
			[ "$last" -le "$target" ] || break
		fi
		is_newer "$RUN/well" 1 || break # nothing is arriving
		sleep 0.5
	done
	exit 0
)

# last_known_time N prints a time just before the noted end of a history, to which a replay can go.
last_known_time() (
	last=$(last_commit_time "$1") || exit
	usable=$(bases "$1") || exit
	earliest=${usable%% *}
	time=$(truncate_to_second $((last - 1))) || exit # a replay only stops at a commit after its target
	[ "$time" -ge "$earliest" ] || time=$earliest    # the history began within that second
	echo "$time"
)

# refuse_after_end N TIME exits with the choices for a time after the noted end of a history. Its WAL may reach a few
# seconds further, so its real end may have the very mistake that the operator wants to undo.
refuse_after_end() {
	local number="$1" target="$2" known
	known=$(last_known_time "$number") || exit
	refuse_time "The archive isn't known to have $(format_time "$target"). For the last time before that which it" \
		"is known to have, use \"$(format_time "$known")\". For all commits of that history, use end-$number in place" \
		"of the time. The history may reach a few seconds further than listed, so end-$number may include commits" \
		"after the time that you asked for."
}

# history_at TIME prints the number of the oldest history that covers a time, or explains why none does and fails.
history_at() (
	target=$1
	before='' # the newest history that ends before that time
	unreadable=''
	numbers=$(histories) || exit
	for number in $numbers; do
		if ! usable=$(bases "$number"); then
			unreadable=$number # another one may still have that time
			continue
		fi
		[ -n "$usable" ] || continue
		earliest=${usable%% *}
		[ "$earliest" -le "$target" ] || continue
		last=$(last_commit_time "$number") || exit
		if [ "$last" -le "$target" ]; then # a replay only stops at a commit after its target
			before=$number
			continue
		fi
		echo "$number"
		exit
	done
	[ -z "$unreadable" ] || refuse_time "History $unreadable may have that time, but can't be read."
	[ -z "$before" ] || refuse_after_end "$before" "$target"
	refuse_time "The archive begins after $(format_time "$target"). Its backups may have older times:" \
		"\`orch backup ls $ORCH_PG_ARCHIVE_ID\` lists them, and \`orch volume restore ${DATABASE_ID%/*} --at TIME\`" \
		"takes the whole stack to such a time."
)
