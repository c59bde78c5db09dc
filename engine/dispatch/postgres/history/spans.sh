# shellcheck shell=dash
# Describes each history of the archive as an api.HistorySpan. The library's common.sh has the layout and conventions.

# list_spans prints "ID FROM TO" for each history that this version of PostgreSQL can replay, the oldest first.
list_spans() (
	version=$(major_version) || exit
	numbers=$(histories) || exit
	newest=${numbers##*"$NEWLINE"}
	for number in $numbers; do
		describe_span "$number" "$version" 2>/dev/null && continue
		# Damage to an old history must not prevent a recovery. Without the newest, an old one would pass for it.
		[ "$number" != "$newest" ] || refuse "Cannot read history $number. $(backup_advice)"
	done
)

# describe_span N VERSION prints the line of one history, or nothing if it has no base backup of that major version.
# Numbers start again in a new archive, so the id also names the data. It leaves out the cluster_name, which can change.
describe_span() (
	number=$1 version=$2
	usable=$(bases "$number") || exit
	[ -n "$usable" ] || exit 0
	newest=${usable##*"$NEWLINE"}
	read -r its_version <"${newest#* }/data/PG_VERSION" || exit
	[ "$its_version" = "$version" ] || exit 0
	read -r system token _ <"$ARCHIVE/$number/source" || exit
	last=$(last_commit_time "$number") || exit
	echo "$number-$system-$token ${usable%% *} $last"
)
