#!/bin/sh
# Runs before a removal or an upgrade, for dpkg and rpm. It stops nothing and deletes no data.
# $1 "remove" (dpkg) or 0 (rpm) for a removal
set -e
case $1 in remove | 0) ;; *) exit 0 ;; esac
own=/etc/systemd/system/orch.service
# Without its file, a running unit loses KillMode=process, and systemd would stop the tasks with it.
if [ ! -e "$own" ] && [ -d /run/systemd/system ] && systemctl is-active --quiet orch.service; then
	cp /usr/lib/systemd/system/orch.service "$own"
fi
if grep -qs '^ExecStart=/usr/bin/orch ' "$own"; then
	echo "Warning: orch.service and its tasks keep running, but it needs /usr/bin/orch to start again." >&2
	echo "To remove this host from its cluster, install orch again and run \`orch leave\`." >&2
fi
