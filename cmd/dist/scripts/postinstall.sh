#!/bin/sh
# Runs after an installation or an upgrade, for dpkg and rpm. It starts and restarts nothing: the engines of a cluster
# must restart one at a time, which a package can't arrange.
set -e
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
	if systemctl is-active --quiet orch.service &&
		systemctl show -p ExecStart orch.service | grep -q =/usr/bin/orch; then
		echo "To switch this node to the installed orch, run \`systemctl restart orch\`. Tasks keep running."
	fi
fi
if [ -x /usr/local/bin/orch ]; then
	echo "This host also has /usr/local/bin/orch, which usually comes first on PATH. The package does not change it."
fi
