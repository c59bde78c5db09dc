# shellcheck shell=sh
# Deletes orch's files in the data folder, and then the folder if it is empty.
# Prints the names of the entries that stay.
# $1 data folder, $2 default data folder, $3 "true" to delete the volumes of process tasks, too

kept=orch-kept-volumes # keptVolumes in reset.go
deletes_volumes=$3

# These lists have what any release writes to the folder, so never remove a name.
marks='node-id keys.json membership.json format orch.sock orch.log'
files='lock host.json restored.json clock.json raft.db images.json replaced-volumes.json dataplane.json inside.json
	mesh.key mesh.key.next environment engine.log orch.log.1 supervisor.pid read-folders.json'
folders='raft.db.new cluster-backup log-archive usage-history carrier deadlines frozen project-folders volume-sources
	written-files'

# Patterns for the names of orch's entries in folders that others may use too.
hex8='[0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f]'
hex24=$hex8$hex8$hex8
hex64=$hex24'????????????????????????????????????????' # a longer pattern would be too long for a name

fail() {
	echo "$PWD/$1 can't be deleted: is something mounted in it?" >&2
	exit 1
}

# One mark may be a coincidence: Consul has a node-id, too.
was_used_by_orch() {
	count=0
	for mark in $marks; do
		if [ -e "$mark" ]; then count=$((count + 1)); fi
	done
	[ $count -ge 2 ]
}

# Deletes a file, and the temporary copies that a crash has left (see internal/atomicfile).
delete_file() {
	for file in "$1" "$1.new" "$1".new-????????????; do
		if [ -d "$file" ] || [ ! -e "$file" ]; then continue; fi
		rm -f "$file" || fail "$file"
	done
}

# Deletes the paths after $1 in the folder $1, and then that folder if it is empty.
delete_within() {
	parent=$1
	shift
	if [ -L "$parent" ] || [ ! -d "$parent" ]; then return; fi # a link may lead out of the data folder
	rm -rf "$@" || fail "$parent"
	rmdir "$parent" 2>/dev/null
}

# Moves the volumes of process tasks, and the mounted files that tasks have changed, to where neither this script nor a
# later cluster takes them for its own.
keep_volumes() {
	if [ "$deletes_volumes" = true ] || [ -L process ]; then return; fi
	aside=$kept/$(date -u +%Y%m%d-%H%M%S)-$$
	for volumes in process/volumes process/generations written-files; do
		if [ -z "$(ls -A "$volumes" 2>/dev/null)" ]; then continue; fi
		(umask 077 && mkdir -p "$aside") && mv "$volumes" "$aside/" || exit 1
	done
}

if [ "$1" = "$2" ] && [ -L "$1" ]; then set -- "$1" ""; fi # a link may lead to a disk that others use too
[ -d "$1" ] || exit 0
cd "$1" || exit 1

if [ "$deletes_volumes" = true ]; then rm -rf "$kept" || fail "$kept"; fi
if [ "$1" = "$2" ]; then
	keep_volumes
	# The default folder is orch's alone. Nothing else may stay, even after a failed start or a newer release.
	for name in * .[!.]* ..?*; do
		if [ "$name" != "$kept" ]; then rm -rf "./$name" || fail "$name"; fi
	done
elif was_used_by_orch; then # otherwise, as after a mistyped --data-dir, a name such as snapshots is someone else's
	keep_volumes
	for name in $folders; do
		if [ -d "$name" ]; then rm -rf "$name" || fail "$name"; fi
	done
	# orch only adds to these folders, which may have been on a shared disk before it.
	delete_within backup backup/after backup/cache backup/runs backup/snapshots
	delete_within process process/generations process/tasks process/volumes
	delete_within damaged damaged/????????-??????-*
	# shellcheck disable=SC2086 # they are patterns
	{
		delete_within scratch scratch/$hex24
		delete_within transfer transfer/$hex24
		delete_within layers layers/$hex64.zst layers/$hex64.part layers/backup
	}
	if [ ! -L snapshots ]; then
		for snapshot in snapshots/[0-9]*-[0-9]*-[0-9]*; do # a date matches too, so only raft's two files are deleted
			delete_within "$snapshot" "$snapshot/meta.json" "$snapshot/state.bin"
		done
		rmdir snapshots 2>/dev/null
	fi
	# The marks go last, so that a reset that has failed can be repeated.
	for name in $files $marks; do delete_file "$name"; done
fi

for name in * .[!.]* ..?*; do
	if [ "$name" = lost+found ]; then continue; fi # it belongs to the file system
	if [ -e "$name" ] || [ -L "$name" ]; then printf '%s\n' "$name"; fi
done
cd / && rmdir "$1" 2>/dev/null # fails if something stays, and for a mount point
exit 0
