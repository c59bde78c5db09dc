# shellcheck shell=sh
# Removes everything that bootstrap and orch have put on the host, except for
# the data folder: see data.sh.
# $1 binary, $2 supervisor, $3 unit file
if [ -d /run/systemd/system ]; then
	systemctl disable -q --now orch.service 2>/dev/null
	rm -f "$3"
	systemctl daemon-reload
fi
if [ -x "$2" ]; then "$2" stop; fi

# What starts the supervisor at boot, see boot.sh.
if [ -L /etc/init.d/orch ]; then
	if command -v update-rc.d; then
		rm -f /etc/init.d/orch
		update-rc.d orch remove
	else
		chkconfig --del orch
		rm -f /etc/init.d/orch
	fi
fi >/dev/null 2>&1
rm -f /etc/local.d/orch.start
if command -v crontab >/dev/null && crontab -l 2>/dev/null | grep -qF "$2"; then
	crontab -l | grep -vF "$2" | crontab -
fi
if [ -f /etc/rc.local ] && grep -qF "$2" /etc/rc.local; then
	sed "\|$2|d" /etc/rc.local >/etc/rc.local.new && cat /etc/rc.local.new >/etc/rc.local
	rm -f /etc/rc.local.new
fi

# Networks across hosts that are left if the agent could not remove them.
for link in /sys/class/net/orchw* /sys/class/net/orv*; do
	if [ -e "$link" ]; then ip link del "${link##*/}"; fi
done 2>/dev/null
if command -v nft >/dev/null; then
	nft list tables inet 2>/dev/null | while read -r _ _ table; do
		case "$table" in orchw*) nft delete table inet "$table" ;; esac
	done
fi

rm -f "$1" "$2"
exit 0 # a read-only binary must not keep the data from being deleted
