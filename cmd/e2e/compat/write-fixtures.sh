#!/bin/sh
# write-fixtures.sh RELEASE BINARY: has a release's binary write testdata/releases/RELEASE.tar.gz.
#
# The binary runs in namespaces of its own, with only a loopback address and an empty /tmp. So it changes nothing on
# this machine, no process outlives it, and the fixtures hold no name or path of this machine. That needs unshare, ip
# and restic, and root or user namespaces. For a new table, add a command that fills it: TestTablesAreFilled insists.
set -eu
if [ "${1-}" != inside ]; then
	[ $# = 2 ] || { echo "usage: $0 RELEASE BINARY" >&2; exit 2; }
	here=$(cd "$(dirname "$0")" && pwd) archive=$(mktemp)
	trap 'rm -f "$archive"' EXIT
	# /tmp is replaced, so files are passed as descriptors.
	tar -C "$here/testdata/playbooks" -c . |
		env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin unshare --map-root-user --net --uts --mount --pid --fork \
			--mount-proc --kill-child sh -c "$(cat "$0")" write-fixtures inside 3<"$2" 4>"$archive"
	cat "$archive" >"$here/testdata/releases/$1.tar.gz"
	exit
fi

cd /
for dir in /tmp /run /sys/fs/cgroup; do mount -t tmpfs none $dir; done
echo fixture >/proc/sys/kernel/hostname 2>/dev/null || hostname fixture
ip link set lo up
mkdir -p /tmp/bin /tmp/out/playbooks
cat <&3 >/tmp/bin/orch
chmod +x /tmp/bin/orch
cd /tmp/out/playbooks
tar -x --no-same-owner
exec </dev/null 3<&-
export PATH="/tmp/bin:$PATH" HOME=/tmp ORCH_HOME=/tmp/home ORCH_CONFIG=/tmp/config

retry() {
	for _ in $(seq 120); do "$@" && return; sleep 0.5; done
	echo "gave up on: $*" >&2
	tail "$ORCH_HOME/engine.log" >&2
	exit 1
}
says() { want=$1; shift; "$@" 2>&1 | grep -q "$want"; }
has() { { orch help all || true; orch --help; } 2>/dev/null | grep -q "^  $1 "; }
applied() { orch cluster info -o json | sed -n 's/.*"applied_index": *"\([0-9]*\)".*/\1/p'; }

# backup FILE succeeds if the backup has the log's last entry, and the cluster is at rest.
backup() {
	rm -f "$1.key"
	if says save-key orch cluster backup --help; then set -- "$1" --save-key "$1.key"; fi
	orch cluster backup "$@" && sleep 2 && head -n 1 "$1" | grep -q "\"index\":$(applied),"
}

# keep NAME writes a backup, kills the engine, and keeps its folder: both have the same state.
keep() {
	retry backup "/tmp/out/$1.backup"
	kill -9 "$(cat "$ORCH_HOME/lock")"
	sleep 1
	mkdir "/tmp/out/$1"
	for file in format host.json keys.json membership.json node-id raft.db snapshots; do
		cp -r "$ORCH_HOME/$file" "/tmp/out/$1"
	done
}

orch cluster init --name n1 --cluster fixture --advertise 127.0.0.1:4747 --listen 127.0.0.1:4747 4>&-
retry orch node label n1 disk=ssd
orch cluster token worker
orch operator add ci --role deploy --out /tmp/out/ci.orch-context.json
ORCH_CONFIG=/tmp/out/config orch context import prod /tmp/out/ci.orch-context.json
printf 'the token' | orch secret create token -
orch run -d db.star --set tag=0
orch run -d db.star --set tag=1
orch run -d containers.star
orch run -d app.star
orch run -d app.star --set tag=2 --timeout 2s || true # its canary waits for an operator
retry says promote orch rollout inspect app/app
if has route; then
	orch run -d routed.star
	orch route settings --email ops@example.com
	retry says BEGIN orch route root
	orch webhook add ops http://127.0.0.1:9/hook-token --on node.down
	orch job run db/yearly
else
	rm routed.star
fi
if has registry; then
	printf 'the password' | orch registry login 127.0.0.1:9 --username ci --password-stdin
fi
if says trust orch cluster --help; then
	orch cluster trust add github --repository-id 123 --ref refs/heads/main --stack shop
fi
if says undelete orch volume --help; then
	printf first | orch secret create shared -
	orch run -d rotated.star --set stack=rotated
	orch run -d rotated.star --set stack=two
	printf second | orch secret rotate shared --from -
	orch stack rm two --yes
	retry says two/cache orch volume ls --trash
else
	rm rotated.star
fi
if has build; then
	orch run -d built.star
else
	rm built.star image.sh
fi
if has backup; then
	mkdir /tmp/target
	orch backup target add disk /tmp/target --save-key /tmp/disk.key
	orch run -d saved.star
	orch backup run saved/data
	if says rename orch volume --help; then orch volume rename saved/data files; fi
	orch operator add team --role deploy --stack shop --out /tmp/team.json
	orch operator allow team bind:/srv/shop
else
	rm saved.star
fi
if says json orch doctor --help; then
	orch webhook test ops || true # a webhook that fails is a problem, which is stored after a minute
	sleep 60
	retry says problem.raised orch events
fi
if says acknowledge orch doctor --help; then
	orch problem acknowledge webhook_failing ops --reason "it has no receiver"
fi
keep log

# Recovering replaces the log with a snapshot. What follows is in the log again.
orch cluster recover --yes 4>&-
retry orch operator add viewer --out /tmp/viewer.json
orch run -d db.star --set tag=2
retry backup /tmp/rest.backup
orch plan db.star --set tag=3 --out /tmp/out/db.plan || [ $? = 3 ]
keep snapshot

cd /tmp/out
tar -c --sort=name --numeric-owner --owner=0 --group=0 -- * | gzip -9n >&4
