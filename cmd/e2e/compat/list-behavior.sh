#!/bin/sh
# list-behavior.sh BINARY: runs commands on a new cluster, and prints their exit codes and the columns of their tables,
# one fact on each line. It runs in namespaces of its own, as write-fixtures.sh does.
set -eu
if [ "$1" != inside ]; then
	exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin unshare --map-root-user --net --uts --mount --pid --fork \
		--mount-proc --kill-child sh -c "$(cat "$0")" list-behavior inside <"$1"
fi
for dir in /tmp /run /sys/fs/cgroup; do mount -t tmpfs none $dir; done
ip link set lo up
mkdir /tmp/bin /tmp/work
install /dev/stdin /tmp/bin/orch
cd /tmp/work
exec </dev/null
export PATH="/tmp/bin:$PATH" HOME=/tmp ORCH_HOME=/tmp/home ORCH_CONFIG=/tmp/config

# try COMMAND... prints the facts about a command. A release that lacks it has promised nothing.
try() {
	orch "$@" >/tmp/out 2>/tmp/err && code=0 || code=$?
	case "$*" in
	*nonsense*) ;;
	*) if grep -qE 'unknown (command|flag)|no (sub)?command' /tmp/err; then return; fi ;;
	esac
	echo "$when: orch $*: exits with $code"
	awk -F '  +' -v command="$when: orch $*" '/^[A-Z ][A-Z0-9 %\/]+$/ && sub(/^ */, "") && NF > 1 {
		for (i = 1; i <= NF; i++) if ($i != "") print command ": column " i " of " $1 " is " $i
		if (command !~ /wide/) print command ": the last column of " $1 " is " $NF
	}' /tmp/out
}
# shellcheck disable=SC2086
each() { for command; do try $command; done; }
tables() { for table; do each "$table" "$table -o wide"; done; }

cat >app.star <<'STAR'
stack("app", services = [service("web", runtime = "process", command = ["sleep", param("time", default = "999")],
    mounts = [mount("data", "/data")], secrets = [secret("key", generate = 16)],
    configs = [config("motd", content = "hello")], update = rollout(monitor = "0s"))],
    jobs = [job("yearly", runtime = "process", command = ["sh", "-c", "exit 7"], schedule = "0 0 29 2 *")])
STAR
echo 'stack("failing", jobs = [job("a", runtime = "process", command = ["false"])])' >failing.star
echo 'stack(1, undefined)' >invalid.star
echo 'stack( "ugly" )' >ugly.star
echo 'def test_it(t): fail("no")' >failing_test.star
echo 'services: {a: {prots: 1}}' >invalid.yml

when="no cluster"
each version nonsense "ps --nonsense" "ps -o nonsense" "node inspect" ps "eval app.star" "eval invalid.star" \
	"eval missing.star" "eval invalid.yml" "eval app.star --set other=1" "params app.star" "lint ugly.star" \
	"lint invalid.star" "fmt --check ugly.star" "test failing_test.star" "plan app.star" "down --yes"
when=running
try cluster init --name n1 --advertise 127.0.0.1:4747 --listen 127.0.0.1:4747
each "run -d app.star --timeout 1m" "plan app.star" "plan app.star --set time=998" "plan invalid.star" \
	"run -d invalid.star" "run -d app.star --set time=998 --timeout 1m" "stack rollback app" "stack rollback app 99" \
	"run -d app.star --set time=998" "exec app/web true" "exec app/web false" "logs app/web" "logs missing" \
	"secret create token app.star" "secret create token ugly.star" "secret rm missing" "node inspect missing" \
	"operator add ci --out ci.json" "context import ci ci.json" \
	"webhook add ops http://127.0.0.1:9 --on node.down" status "status app" "cluster info" "explain app/web.1" \
	"rollout inspect app/web" "job run app/yearly" "context ls" stats top \
	"top --sort disk" "stats --since 1h" "stats app/web --since 1h" "stats --node n1 --since 1h" \
	"stack refresh app --dry-run" "stack refresh missing" "problem acknowledge missing"
tables ps "node ls" "node ps n1" "stack ls" "stack releases app" "service ls" "rollout ls" "job ls" \
	"job runs app/yearly" "volume ls" "volume ls --trash" "secret ls" "config ls" "network ls" "route ls" "image ls" \
	"registry ls" "backup ls" "backup target ls" "operator ls" "webhook ls" "cluster trust ls" \
	"image outdated"
when=failing
each "run -d failing.star --timeout 1m" doctor status "stack stop app" "stack rm failing --yes"
