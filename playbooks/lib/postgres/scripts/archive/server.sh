# shellcheck shell=dash
# What the archive has a server do, through COPY TO PROGRAM. It prints "ok", "busy" or the reason for a failure.
# The volume has the layout of ../volume.py. For a single server, supervise.sh stands in for that.
# Unlike the scripts in the archive's task, it relies on `set -e`, so never call an action within a condition.
set -e
data=$PWD # PostgreSQL runs programs in its data directory
volume=${PWD%/*}
incoming=$volume/previous/incoming
user=${POSTGRES_USER:-$PGUSER}
cd /

refuse() {
	echo "$*"
	exit 1
}

is_one_of_three() { [ -e "$volume/member" ]; }

# has_room BYTES reports whether a twentieth of the disk would stay free, like the function in common.sh.
has_room() { [ $(($(stat -f -c '(%a - %b / 20) * %S' "$volume"))) -gt "$1" ]; }

# admit allows replication from other hosts, which the official image doesn't.
admit() {
	local line="host replication \"$user\" all md5"
	if ! grep -Fqx "$line" "$data/pg_hba.conf"; then
		printf '\n%s\n' "$line" >>"$data/pg_hba.conf"
		pg_ctl reload -s -D "$data"
	fi
}

# fetch HOST PASSWORD BYTES starts to copy the result of a replay. That continues in the background, as a standby
# cancels long queries, and holds the lock until it ends.
# Deletes: what an earlier fetch has left in previous/incoming.
fetch() {
	local host="$1" password="$2" bytes="$3"
	exec 9>/tmp/orch-archive.lock
	flock -w 15 9 || refuse "it is still copying for an earlier command"
	rm -rf "$incoming"
	has_room "$bytes" || refuse "its disk has no room for a second copy of the database"
	mkdir -p "$incoming"
	# shellcheck disable=SC2016 # for the inner shell
	PGUSER=$user PGPASSWORD=$password setsid sh -c 'timeout 12h pg_basebackup --no-password --no-manifest \
		--checkpoint=fast -D "$0/data" \
		-d "host=$1 port=5433 connect_timeout=10 keepalives_idle=10 keepalives_interval=5" &&
		touch "$0/complete"' "$incoming" "$host" </dev/null >"$incoming/log" 2>&1 &
	exec echo busy
}

# status only returns if the last fetch has succeeded.
status() {
	flock -n /tmp/orch-archive.lock true || exec echo busy
	[ -e "$incoming/complete" ] || refuse "the copy has failed. $(tail -n 5 "$incoming/log")"
}

# mark NAME TOKEN checks the data in previous/NAME, and gives it the token of a switch. That tells the archive that this
# data is served on purpose.
mark() {
	local folder="$volume/previous/$1" token="$2" their_version own_version
	[ -e "$folder/global/pg_control" ] || refuse "it no longer has it"
	read -r their_version <"$folder/PG_VERSION"
	read -r own_version <"$data/PG_VERSION"
	[ "$their_version" = "$own_version" ] || refuse "it is from another version"
	printf %s "$token" >"$folder/orch_restore"
	sync "$folder/orch_restore"
	touch "$folder" # so that it doesn't expire before the switch
}

# choose NAME TOKEN ASIDE orders the switch to previous/NAME. A single server keeps its current data in previous/ASIDE.
# If it fails before the switch is decided, its last word is "unchanged".
# Deletes: what is left in previous/incoming, once the switch is decided.
choose() {
	local name="$1" new_name="restored-$2" aside="$3" postmaster order_file order
	trap '' INT TERM # a cancelled query must not leave the switch for some later restart
	# `pitr undo` only finds the data under its old name. The trap outlives the function, so these aren't local.
	old_path=$volume/previous/$name
	new_path=$volume/previous/$new_name
	trap '[ ! -e "$new_path" ] || mv -T "$new_path" "$old_path"; echo unchanged' EXIT
	if is_one_of_three; then
		order_file=chosen # member.py polls it
		order=$new_name
	else
		order_file=switch # supervise.sh reads it when the server has stopped
		order="$new_name $aside"
		read -r postmaster <"$data/postmaster.pid"
	fi
	mv -T "$old_path" "$new_path"
	echo "$order" >"$volume/$order_file.new"
	sync "$volume/$order_file.new" "$volume/previous"
	mv "$volume/$order_file.new" "$volume/$order_file"
	trap - EXIT
	set +e # the switch is decided, so no failure may put it off
	sync "$volume"
	rm -rf "$incoming"
	if [ $order_file = switch ]; then
		kill -INT "$postmaster" # a fast shutdown
	fi
}

case $1 in
admit) admit ;;
fetch) fetch "$2" "$3" "$4" ;;
status) status ;;
mark) mark "$2" "$3" ;;
choose) choose "$2" "$3" "$4" ;;
esac
echo ok
