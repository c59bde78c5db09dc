# shellcheck shell=sh
# Prints facts about the host as key=value lines. It changes nothing.
# $1 data folder, $2 binary, $3 unit file, $4 supervisor, $5 engine's port, $6 list of users
# On a busy host, each program takes long to start, so their number must not grow with the host's processes.
breaks=$(printf '\n\r')
say() {
	case $2 in *["$breaks"]*) set -- "$1" "$(printf '%s' "$2" | tr "$breaks" '  ')" ;; esac
	printf '%s=%s\n' "$1" "$2"
}
has() { command -v "$1" >/dev/null 2>&1; }
# Runs a command that may hang, as on a dead network mount, for at most $1 seconds.
limited() { if has timeout; then timeout "$@"; else shift && "$@"; fi; }
sum() { [ -f "$1" ] && sha256sum "$1" 2>/dev/null | cut -d' ' -f1; }
# Prints /proc/PID/$1 for each process of orch.
of_orch() { grep -l '^orch' /proc/[0-9]*/comm 2>/dev/null | sed "s|comm\$|$1|"; }

echo orch-probe-begin
say time "$(date +%s)"
say os "$(uname -s)"
say arch "$(uname -m)"
say hostname "$(cat /proc/sys/kernel/hostname 2>/dev/null || uname -n)"
say machine "$(cat /etc/machine-id 2>/dev/null || cat /var/lib/dbus/machine-id 2>/dev/null)"
say boot "$(cat /proc/sys/kernel/random/boot_id 2>/dev/null)"

if has ip; then
	addresses=$(ip -o addr show scope global 2>/dev/null |
		awk '$2 !~ /^(docker|br-|veth|orch)/ {split($4, a, "/"); print a[1]}')
else
	addresses=$(hostname -I 2>/dev/null)
fi
say addresses "$addresses"

if [ -d /run/systemd/system ]; then say init systemd
elif has rc-update && [ -d /etc/local.d ]; then say init openrc
elif has update-rc.d || has chkconfig; then say init sysv
elif has crontab; then say init cron
elif [ -f /etc/rc.local ]; then say init rc.local
else say init none; fi

if [ -f /sys/fs/cgroup/cgroup.controllers ]; then say cgroup v2
elif [ -d /sys/fs/cgroup/memory ] || [ -d /sys/fs/cgroup/cpu ]; then say cgroup v1
else say cgroup none; fi

for m in apt-get dnf yum zypper apk pacman; do has $m && say packages $m && break; done

if has dockerd; then say docker_installed engine; fi
if limited 10 docker --version 2>/dev/null | grep -qi podman; then # podman-docker's wrapper, which orch can't use
	say docker_installed podman
elif has docker; then
	if v=$(timeout 10 docker version --format '{{.Server.Version}}' 2>&1); then
		say docker "$v"
	else
		say docker_error "$v"
	fi
elif [ -S /var/run/docker.sock ]; then
	v=
	has curl && v=$(curl -sf --max-time 10 --unix-socket /var/run/docker.sock http://docker/version |
		sed 's/.*"Version":"\([0-9][^"]*\)","ApiVersion.*/\1/')
	say docker "${v:-there}"
fi

up=$1
while [ ! -d "$up" ] && [ "$up" != / ] && [ -n "$up" ]; do up=$(dirname "$up"); done
say disk_kib "$(limited 20 df -Pk "$up" 2>/dev/null | awk 'NR==2 {print $4}')"
say memory_kib "$(awk '/^MemTotal:/ {print $2}' /proc/meminfo 2>/dev/null)"

hex=$(printf ':%04X' "$5")
if cat /proc/self/net/tcp /proc/self/net/tcp6 2>/dev/null |
	awk -v p="$hex" '$4 == "0A" && substr($2, length($2) - 4) == p {f = 1} END {exit !f}'; then # 0A: it listens
	say port taken
else
	say port free
fi

helpers=
for h in python3 perl nc bash curl timeout setsid sha256sum restic ssh; do has $h && helpers="$helpers $h"; done
say helpers "$helpers"

say binary "$(sum "$2")"
say unit "$(sum "$3")"
unit_dir=$(sed -n 's/^ExecStart=.* agent --dir //p' "$3" 2>/dev/null)
[ "$unit_dir" != "$1" ] && [ -f "$unit_dir/membership.json" ] && say other_dir "$unit_dir"
say supervisor "$(sum "$4")"

# Prints the supervisor's script. One in another folder is beside a running orch, or is linked for SysV init.
find_supervisor() {
	{
		printf '%s\n' "$1"
		# shellcheck disable=SC2012,SC2046 # it prints the targets of all links at once
		ls -l /dev/null $(of_orch exe) 2>/dev/null | sed -n 's| (deleted)$||; s|.* -> \(/.*/orch\)$|\1-supervise|p'
		echo /etc/init.d/orch
	} | while read -r file; do
		if [ -f "$file" ]; then
			printf '%s\n' "$file"
			break
		fi
	done
}
if [ -n "$unit_dir" ]; then
	service_dir=$unit_dir
	service_bin=$(sed -n 's/^ExecStart=\(.*\) agent --dir .*/\1/p' "$3")
else
	supervisor=$(find_supervisor "$4")
	service_dir=$(sed -n 's/^DIR=//p' "${supervisor:-/dev/null}")
	service_bin=$(sed -n 's/^BIN=//p' "${supervisor:-/dev/null}")
fi
say service_dir "$service_dir"
other_bin_dir=${service_bin%/*}
# shellcheck disable=SC3013 # dash, bash and busybox have -ef
if [ -n "$service_bin" ] && [ -x "$other_bin_dir/orch" ] && ! [ "$other_bin_dir" -ef "${2%/*}" ]; then
	say other_bin_dir "$other_bin_dir"
fi

[ -f "$1.kept" ] && say kept there
[ -d "$1" ] && [ -n "$(ls -A "$1" 2>/dev/null)" ] && say data there
for f in membership.json raft.db ca.key; do [ -e "$1/$f" ] && say state there; done
say membership "$(cat "$1/membership.json" 2>/dev/null)"
say settings "$(cat "$1/host.json" 2>/dev/null)"
say restored "$(cat "$1/restored.json" 2>/dev/null)"
say rehearsal "$(cat "${1%/}.rehearsal" 2>/dev/null)"
bin=$2
holder=/proc/$(head -c 20 "$1/lock" 2>/dev/null | tr -cd 0-9)
for f in "$holder"/fd/*; do # it may have been installed elsewhere
	# shellcheck disable=SC3013 # dash, bash and busybox have -ef
	[ ! -x "$bin" ] && [ "$f" -ef "$1/lock" ] && bin=$holder/exe
done
if [ ! -x "$bin" ]; then # it may have been removed while it runs
	# shellcheck disable=SC2013,SC2046 # these paths have no spaces
	for f in $(grep -lsF -e "$1" /dev/null $(of_orch cmdline)); do
		case "$(tr '\0' ' ' 2>/dev/null <"$f")" in *" agent --dir $1 "*) bin=${f%cmdline}exe; break ;; esac
	done
fi
if [ -x "$bin" ]; then
	say version "$("$bin" version 2>/dev/null | sed 's/^orch //')"
	say version_json "$("$bin" version -o json 2>/dev/null)"
	if status=$(timeout 20 "$bin" host status --dir "$1" 2>/dev/null); then
		say status "$status"
	elif [ -d "$1" ] && [ -n "$(ls -A "$1" 2>/dev/null)" ]; then
		# It only reads an identity that exists.
		say prepared "$(timeout 20 "$bin" host prepare --dir "$1" 2>/dev/null)"
	fi
fi
if [ -d /run/systemd/system ]; then
	say enabled "$(systemctl is-enabled orch.service 2>/dev/null)"
	say active "$(systemctl is-active orch.service 2>/dev/null)"
fi
[ -d "$1.lock" ] && say lock "$(cat "$1.lock/owner" 2>/dev/null)"

default_folders() {
	{ cut -d: -f6 "$1" 2>/dev/null; printf '%s\n' "$HOME" /home/*; } | sort -u | sed 's|/*$|/.local/state/orch|'
}
used_folders() {
	# shellcheck disable=SC2012,SC2046 # it prints the targets of all links at once
	ls -l /dev/null $(of_orch fd) 2>/dev/null | sed -n 's|.* -> \(/.*\)/lock$|\1|p'
}

# Nodes with another data folder. Unlike the cluster of `orch run`, they advertise an address. The last one counts.
{ default_folders "$6"; used_folders; [ -z "$service_dir" ] || printf '%s\n' "$service_dir"; } | while read -r dir; do
	# shellcheck disable=SC3013
	if [ -f "$dir/membership.json" ] && ! [ "$dir" -ef "$1" ] && grep -qs '"advertise"' "$dir/host.json"; then
		say elsewhere "$dir"
	fi
done

# Clusters that `orch run` started, in each user's default data folder. The socket stays until all tasks have stopped.
n=0
default_folders "$6" | while read -r dir; do
	# shellcheck disable=SC3013 # dash, bash and busybox have -ef
	if [ ! -S "$dir/orch.sock" ] || [ "$dir" -ef "$1" ]; then continue; fi
	state=dead
	pid=$([ -f "$dir/lock" ] && head -c 20 "$dir/lock" | tr -cd 0-9)
	for f in "/proc/${pid:-0}/fd"/*; do
		# shellcheck disable=SC3013
		[ "$f" -ef "$dir/lock" ] && state=running
	done
	say "leftover_$n" "$state $(stat -c %U "$dir/orch.sock" 2>/dev/null) $dir"
	n=$((n + 1))
done
echo orch-probe-end
