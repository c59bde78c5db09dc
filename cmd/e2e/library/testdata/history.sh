# shellcheck shell=sh disable=SC2154
# Comes after fixtures.sh in the tests of the engine's commands, which are in the folder engine. It uses no function of
# the library, so that the sandbox can have an earlier release of that.

now() { date +%s%6N; }

# archive_as N CODE runs the archive until history N can be restored, then runs the code, and waits until it has that.
archive_as() (
	sh "$scripts/archive/receive.sh" >&2 &
	trap 'kill $!; wait' EXIT
	await has_span "$1" 0
	eval "$2"
	await has_span "$1" "$(now)"
)

# has_span N TIME reports whether the newest span is of that history, and reaches beyond a time.
has_span() {
	line=$(engine/spans | tail -n 1)
	[ "${line%%-*}" = "$1" ] && [ "${line##* }" -gt "$2" ]
}

# capture copies the archive to the folder incoming. Like a backup, it may have separate files for hard links.
capture() {
	rm -rf incoming
	cp -a --no-preserve=links volume incoming
}

# replay_incoming SPAN UNTIL runs the engine's replay, which can reach no server.
replay_incoming() {
	ORCH_PG_ARCHIVE=$top/incoming ORCH_PG_HOST=$top/nowhere ORCH_REPLAY_SPAN=$1 ORCH_REPLAY_UNTIL=$2 engine/replay >&2
}

# read_incoming DATABASE prints the value in the table t of the replayed data.
read_incoming() { echo 'TABLE t' | postgres --single -D incoming/pgdata "$1" | sed -n 's/.* n = "\([0-9]*\)".*/\1/p'; }

# swap_volumes exchanges the server's volume with the folder incoming, as a restore and its undelete do.
swap_volumes() {
	stop_server
	mv server outgoing
	mv incoming server
	mv outgoing incoming
	sh "$scripts/single.sh"
	start_server
}
