# shellcheck shell=sh disable=SC2034,SC2119,SC2120,SC2154
# Comes before all shell code of the tests. The sandbox has these folders:
#   volume/   the task's volume
#   tmp/      its /tmp
#   server/   a PostgreSQL, whose socket is in the sandbox itself
top=$PWD
scripts=$top/lib/postgres/scripts
export TMPDIR="$top/tmp" PGDATA="$top/server/pgdata" PGHOST="$top" PGUSER=app PGDATABASE=postgres
export POSTGRES_USER=app POSTGRES_DB=postgres POSTGRES_PASSWORD_FILE="$top/password"
export ORCH_PG_ARCHIVE="$top/volume" ORCH_PG_ARCHIVE_ID=shop/db-archive ORCH_PG_HOST="$top" ORCH_PG_LOGIN=app
export ORCH_PG_PASSWORD_FILE="$top/password" ORCH_PG_MEMBERS=db ORCH_MARIADB_LOGINS="app my_shop $top/password"
[ -e password ] || echo secret >password

# load PARTS... reads scripts of the archive.
# shellcheck source=/dev/null
load() { for part in common "$@"; do . "$scripts/archive/$part.sh"; done; }

# write_files PATHS... creates files in the volume that contain their own paths.
write_files() {
	for path; do
		mkdir -p "$(dirname "volume/$path")"
		echo "$path" >"volume/$path"
	done
}

await() {
	for _ in $(seq 1200); do
		! "$@" || return 0
		sleep 0.1
	done
	echo "It never came to pass: $*" >&2
	return 1
}

query() { psql -XqAt -v ON_ERROR_STOP=1 -c "$1"; }
answers() { [ "$(query "$2")" = "$1" ]; }
start_server() { pg_ctl start -s -l "$top/server/log"; }
stop_server() { pg_ctl stop -s; }

# create_server SETTINGS... starts a new database.
create_server() {
	initdb --no-sync -U app -A trust --wal-segsize=1 >/dev/null
	printf '%s\n' "listen_addresses = ''" "unix_socket_directories = '$top'" "cluster_name = 'one'" 'fsync = off' \
		'wal_keep_size = 64MB' 'autovacuum = off' 'shared_buffers = 4MB' "$@" >>"$PGDATA/postgresql.conf"
	start_server
}

stop_servers() {
	for data in "$PGDATA" tmp/pitr/*/data; do
		[ ! -e "$data/postmaster.pid" ] || pg_ctl stop -s -m immediate -D "$data"
	done
}

# copy_server keeps the database's files, and revert_server stops it and brings them back.
copy_server() {
	stop_server
	cp -a "$PGDATA" server/earlier
	start_server
}
revert_server() {
	stop_server
	rm -r "$PGDATA"
	mv server/earlier "$PGDATA"
}

promote_server() {
	touch "$PGDATA/standby.signal"
	start_server
	pg_ctl promote -s
}

# fill_segments COUNT leaves the database with a commit in a new segment.
fill_segments() {
	for _ in $(seq "$1"); do
		query 'SELECT pg_switch_wal(), pg_current_xact_id()' >/dev/null
	done
}

# archive_after CODE runs the archive until it has a base backup, then runs the code, and waits until it has that, too.
archive_after() (
	load
	sh "$scripts/archive/receive.sh" &
	trap 'kill $!; wait' EXIT
	await test -e volume/.usable
	eval "$1"
	await is_archived "$(now)"
)
is_archived() { [ "$(last_commit_time 1)" -gt "$1" ]; }

# shrink_bases deletes the files of base backups that only a replay reads, as the volume is copied for each failure.
shrink_bases() { find volume/*/base-*/data -mindepth 1 ! -name 'backup_*' -delete; }

# make_history N BASES... creates a history without a server. Each base backup starts in the segment of its number.
make_history() {
	number=$1
	shift
	for base; do
		segment=00000001000000000000000$base
		write_files "$number/wal/$segment" "$number/base-$base/data/table"
		echo "START WAL LOCATION: 0/${base}000028 (file $segment)" >"volume/$number/base-$base/data/backup_label"
		echo "$number$base" >"volume/$number/base-$base/time"
	done
	echo "${number}9" >"volume/$number/last"
}

# list_histories prints the number of each history, and whether and why it has ended.
list_histories() {
	for folder in volume/[0-9]*; do
		state=open
		[ ! -e "$folder/closed" ] || state=closed
		[ ! -e "$folder/notice" ] || state="$state,$(cat "$folder/notice")"
		printf '%s ' "${folder#*/}:$state"
	done
}

# supervise ROUNDS runs supervise.sh on the volume, and lets that many hours pass at once.
supervise() {
	rounds=$1
	# shellcheck disable=SC2317 # supervise.sh calls it
	sleep() { [ $((rounds -= 1)) -ge 0 ]; }
	trap wait EXIT
	PGDATA=$top/volume/pgdata
	set -- docker-entrypoint.sh postgres
	# shellcheck source=/dev/null
	. "$scripts/archive/supervise.sh"
}

# supervise_server runs the stopped database under supervise.sh, without the hourly chore that would outlive it.
supervise_server() {
	(
		# shellcheck disable=SC2317 # supervise.sh calls it
		sleep() { false; }
		set -- postgres
		# shellcheck source=/dev/null
		. "$scripts/archive/supervise.sh"
	) >server/log 2>&1 &
	await_switch
}
await_switch() { await test ! -e server/switch && await pg_isready -q; }

# run_pitr WORDS... runs pitr with the caller's functions in place of commands.
# shellcheck source=/dev/null
run_pitr() (. "$scripts/archive/pitr.sh")

# hurry makes each sleep count as half a minute. It really lasts until the server is up, however slow the machine is.
# shellcheck disable=SC2317 # the scripts call them
hurry() {
	seconds=$(/bin/date +%s)
	sleep() {
		seconds=$((seconds + 30))
		PATH=${REAL_PATH:-$PATH} sh -c '. ./fixtures.sh; await_switch'
	}
	date() { if [ "$1" = +%s ]; then echo "$seconds"; else command date "$@"; fi; }
}

# receive_once runs one round of receive.sh, which must not get as far as streaming.
receive_once() (
	# shellcheck disable=SC2317 # receive.sh calls it
	sleep() { exit 0; }
	# shellcheck source=/dev/null
	. "$scripts/archive/receive.sh"
)

# skip_replays creates quick/pitr.sh, which takes the stopped database for the result of each replay.
skip_replays() {
	mkdir quick
	cp "$scripts"/archive/* quick
	cat >>quick/replay.sh <<-'END'
		locate() { :; }
		describe_target() { :; }
		replay() (
			PATH=$REAL_PATH
			mkdir "$WORK" && cp -a "$PGDATA" "$WORK/data" && echo 'local all all trust' >"$WORK/hba" && serve "$WORK"
		)
	END
}
