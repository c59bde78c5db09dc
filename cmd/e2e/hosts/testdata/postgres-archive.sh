# shellcheck shell=sh disable=SC2154
# Tests the archive of @orch//postgres.star on plain servers, in cases that are hard to cause on hosts.
# It runs as an ordinary user, in a folder that has the archive's scripts and this one, with PostgreSQL in PATH.
set -e
here=$PWD
export TMPDIR="$here" PGUSER=app PGDATABASE=postgres ORCH_PG_ARCHIVE="$here/archive" ORCH_PG_ARCHIVE_ID=shop/db-archive
export ORCH_PG_HOST="$here/primary" ORCH_PG_LOGIN=app ORCH_PG_PASSWORD_FILE=/dev/null ORCH_PG_MEMBERS=db
# shellcheck source=/dev/null
for part in common when replay prune; do . "./$part.sh"; done
trap 'kill $receiver; for one in a b "$WORK/data"; do pg_ctl stop -s -m immediate -D "$one" 2>/dev/null || :; done' EXIT

await() {
	for _ in $(seq 900); do ! "$@" || return 0; sleep 0.1; done
	refuse "It never came to pass: $*"
}
sql() { run_sql "$ORCH_PG_HOST" "$1"; }
answers() { [ "$(sql "$2")" = "$1" ]; }
start() { mkdir -p "$1.socket" && pg_ctl start -s -D "$1" -l "$1.log" -o "-k $here/$1.socket"; }
lead() { ln -sfn "$1.socket" primary; }
receive() { sh ./receive.sh & receiver=$!; }
pause() { kill "$receiver" && wait "$receiver"; }
has() { [ -n "$(bases "$1")" ] && [ "$(last_commit_time "$1")" -gt "$2" ]; }
fill() { for _ in 1 2 3; do sql 'INSERT INTO r VALUES (0); SELECT pg_switch_wal()' >/dev/null; done; }
fails() { ! sh ./pitr.sh verify 2>said && cat said && grep -q "$1" said; }
sum_at() (
	set +e
	point=$(locate "$1") || exit
	# shellcheck disable=SC2086 # its words are the arguments
	replay $point
	[ "$(psql -h "$WORK" -p 5433 -XAtc 'SELECT sum(n) FROM r')" = "$2" ] || refuse "The sum at $1 isn't $2."
)

initdb -N -D a -U app -A trust --wal-segsize=1 >/dev/null
printf '%s\n' "listen_addresses = ''" 'wal_keep_size = 64MB' "cluster_name = 'one'" 'fsync = off' >>a/postgresql.conf
cp -a a b
echo "primary_conninfo = 'host=$here/a.socket user=app'" >>b/postgresql.auto.conf
touch b/standby.signal
mkdir archive
start a; start b; lead a; receive
sql 'CREATE TABLE r AS SELECT 1 AS n'
await has 1 "$(now)"
first=$(format_time "$(now)")

echo "The lost primary has sent the archive several segments that its successor lacks."
await answers 2 'SELECT count(*) FROM pg_stat_replication WHERE write_lsn >= pg_current_wal_lsn()'
pg_ctl stop -s -D b
sql 'INSERT INTO r VALUES (100)'; fill
await has 1 "$(now)"
pg_ctl stop -s -m immediate -D a
start b; pg_ctl promote -s -D b; lead b
sql 'INSERT INTO r VALUES (2)'; fill
await has 1 "$(now)"
sum_at latest 3
sum_at "$first" 1

echo "A database comes back with its last commit, although its drop is the next one."
sql 'CREATE DATABASE victim'
pause
psql -h "$ORCH_PG_HOST" -d victim -Xqc 'CREATE TABLE r AS SELECT 5 AS n'
before=$(format_time "$(now)")
sql 'DROP DATABASE victim'
receive
await has 1 "$(now)"
PGDATABASE=victim sum_at "$before" 5

echo "After the loss of etcd, the last primary continues the history in a new generation."
pg_ctl stop -s -D b; echo "cluster_name = 'two'" >>b/postgresql.conf; touch b/standby.signal
start b; pg_ctl promote -s -D b
await has 1 "$(now)"
sum_at latest 3

echo "The archive confirms no commit, even if any standby may."
sql "ALTER SYSTEM SET synchronous_standby_names = '*'; SELECT pg_reload_conf()" >/dev/null
await answers '*' 'SHOW synchronous_standby_names'
sql 'SET synchronous_commit = remote_write; INSERT INTO r VALUES (0)' &
await answers 1 "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
await has 1 "$(now)"
answers t "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"

echo "The files of the database go back, and get other WAL at the same positions."
pg_ctl stop -s -D b; cp -a b earlier; start b
sql 'INSERT INTO r VALUES (4)'
await has 1 "$(now)"
pause; pg_ctl stop -s -D b; rm -r b; mv earlier b; start b
sql 'INSERT INTO r VALUES (8)'; fill; receive
await has 2 "$(now)"
sh ./check.sh | grep 'pitr restore end-1'
sum_at end-1 7
sum_at latest 11

echo "A backup has missed the newest segment while it was renamed."
await has 2 "$(now)"
pause; rm archive/2/wal/*.partial
sum_at latest 11
receive
await has 2 "$(now)"

echo "Three base backups stay, and so does a history that an operator hasn't dismissed."
fill
for _ in 1 2 3; do
	pause; touch -d '5 days ago' archive/2/base-*/time; receive
	await sh -c 'find archive/2 -name time -mmin -9 | grep -q .'
	await has 2 $(($(now) + 1000000)) # the time of a base backup is rounded up
done
pause; prune 3 0 0
[ "$(bases 2 | wc -l) $(find archive/2 -name data | wc -l)" = '3 3' ]
sum_at end-1 7
sh ./pitr.sh dismiss; prune 3 4320 0
[ -d archive/1 ]
prune 3 0 0
[ ! -d archive/1 ]
sh ./pitr.sh verify

echo "A verification notices a missing or corrupt segment, and a damaged base backup."
set -- archive/2/wal/????????????????????????
mv "$2" segment
fails 'Cannot replay history 2'
cp segment "$2"; echo garbage | dd of="$2" bs=1 seek=48 conv=notrunc status=none
fails 'Cannot replay history 2'
mv segment "$2"
echo garbage >>"$(bases 2 | sed -n '$s/^[0-9]* //p')/data/global/pg_filenode.map"
fails 'is damaged'
receive
