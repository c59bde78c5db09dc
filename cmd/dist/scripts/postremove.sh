#!/bin/sh
# Runs after a removal or an upgrade, for dpkg and rpm. Even a purge keeps /var/lib/orch, which holds volumes.
set -e
if [ -d /run/systemd/system ]; then systemctl daemon-reload || true; fi
