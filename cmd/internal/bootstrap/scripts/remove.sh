# shellcheck shell=sh
# Removes everything that bootstrap and orch have put on the host, the tasks'
# data in the data folder included.
# $1 data folder (empty: it stays), $2 binary, $3 supervisor, $4 unit file, $5 lock
if [ -d /run/systemd/system ]; then
	systemctl disable -q --now orch.service 2>/dev/null
	rm -f "$4"
	systemctl daemon-reload
fi
if [ -x "$3" ]; then "$3" stop; fi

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
if command -v crontab >/dev/null && crontab -l 2>/dev/null | grep -qF "$3"; then
	crontab -l | grep -vF "$3" | crontab -
fi
if [ -f /etc/rc.local ] && grep -qF "$3" /etc/rc.local; then
	sed "\|$3|d" /etc/rc.local >/etc/rc.local.new && cat /etc/rc.local.new >/etc/rc.local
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

rm -f "$2" "$3"
if [ -n "$1" ]; then
	rm -rf "$1" 2>/dev/null # fails for a mount point, which only needs to be empty
	if [ -n "$(ls -A "$1" 2>/dev/null)" ]; then
		echo "$1 can't be emptied: is something mounted in it?" >&2
		exit 1
	fi
fi
rm -rf "$5"
