# shellcheck shell=sh
# What the archive has a server do, through COPY TO PROGRAM. It prints "ok", "busy" or the reason for a failure.
# The volume has the layout of ../volume.py. For a single server, supervise.sh stands in for that.
set -e
data=$PWD volume=${PWD%/*}
incoming=$volume/previous/incoming
user=${POSTGRES_USER:-$PGUSER}
cd /

refuse() {
	echo "$*"
	exit 1
}

case $1 in
admit) # The official image admits no replication from other hosts.
	line="host replication \"$user\" all md5"
	if ! grep -Fqx "$line" "$data/pg_hba.conf"; then
		printf '\n%s\n' "$line" >>"$data/pg_hba.conf"
		pg_ctl reload -s -D "$data"
	fi
	;;
fetch) # HOST PASSWORD BYTES. It continues in the background, as a standby cancels long queries.
	exec 9>/tmp/orch-archive.lock
	flock -w 15 9 || refuse "it is still copying for an earlier command"
	rm -rf "$incoming"
	[ $(($(stat -f -c '(%a - %b / 20) * %S' "$volume"))) -gt "$4" ] ||
		refuse "its disk has no room for a second copy of the database"
	mkdir -p "$incoming"
	# shellcheck disable=SC2016 # for the inner shell
	PGUSER=$user PGPASSWORD=$3 setsid sh -c 'timeout 12h pg_basebackup --no-password --no-manifest --checkpoint=fast \
		-D "$0/data" -d "host=$1 port=5433 connect_timeout=10 keepalives_idle=10 keepalives_interval=5" &&
		touch "$0/complete"' "$incoming" "$2" </dev/null >"$incoming/log" 2>&1 &
	exec echo busy
	;;
status)
	flock -n /tmp/orch-archive.lock true || exec echo busy
	[ -e "$incoming/complete" ] || refuse "the copy has failed. $(tail -n 5 "$incoming/log")"
	;;
mark) # NAME TOKEN. The token is the time of the command, and tells the archive that this data is served on purpose.
	[ -e "$volume/previous/$2/global/pg_control" ] || refuse "it no longer has it"
	read -r their_version <"$volume/previous/$2/PG_VERSION"
	read -r own_version <"$data/PG_VERSION"
	[ "$their_version" = "$own_version" ] || refuse "it is from another version"
	printf %s "$3" >"$volume/previous/$2/orch_restore"
	sync "$volume/previous/$2/orch_restore"
	touch "$volume/previous/$2"
	;;
choose) # NAME TOKEN ASIDE. If it fails before the switch is decided, its last word is "unchanged".
	trap '' INT TERM # a cancelled query must not leave the switch for some later restart
	old_path=$volume/previous/$2
	new_path=$volume/previous/restored-$3
	# `pitr undo` only finds the data under its old name.
	trap '[ ! -e "$new_path" ] || mv -T "$new_path" "$old_path"; echo unchanged' EXIT
	[ -e "$volume/member" ] || read -r postmaster <"$data/postmaster.pid"
	mv -T "$old_path" "$new_path"
	if [ -e "$volume/member" ]; then file=chosen text=restored-$3; else file=switch text="restored-$3 $4"; fi
	echo "$text" >"$volume/$file.new"
	sync "$volume/$file.new" "$volume/previous"
	mv "$volume/$file.new" "$volume/$file"
	trap - EXIT
	set +e # the switch is decided, so no failure may put it off
	sync "$volume"
	rm -rf "$incoming"
	[ $file = chosen ] || kill -INT "$postmaster" # a fast shutdown
	;;
esac
echo ok
