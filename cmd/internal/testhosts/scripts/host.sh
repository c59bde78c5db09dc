# shellcheck shell=sh
# Sets up a host's mount namespace. What the host writes to the folders in $OWNED
# is beneath $DIR, as are the folders in $EMPTY. Docker's and orch's data aren't
# on the overlay, since an overlay can't be on another one.
# $NAME, $HOSTS for /etc/hosts, $SET the folder that all hosts share
umask 022
mount --make-rprivate /
mount -t proc proc /proc
for d in $OWNED; do
	test -d "$d" || continue
	mkdir -p "$DIR/upper$d" "$DIR/work$d"
	mount -t overlay overlay -o "lowerdir=$d,upperdir=$DIR/upper$d,workdir=$DIR/work$d" "$d"
done
for d in docker containerd orch; do
	mkdir -p "$DIR/$d" "/var/lib/$d"
	mount --bind "$DIR/$d" "/var/lib/$d"
done

# The options are Debian 13's: /run is from the init of initramfs-tools, /dev/shm from systemd's mount-setup.c, and /tmp
# from its tmp.mount.
mount -t tmpfs -o nosuid,nodev,noexec,mode=755 tmpfs /run
mount -t tmpfs -o nosuid,nodev tmpfs /dev/shm
mkdir -p /run/lock /run/sshd /run/cgroup /run/set
mount --rbind /sys/fs/cgroup /run/cgroup
mount -t sysfs sysfs /sys
mount --rbind /run/cgroup /sys/fs/cgroup
umount -R /run/cgroup
rmdir /run/cgroup

chmod 700 "$DIR/root"
mount --bind "$SET" /run/set
for d in $EMPTY; do mount --bind "$DIR$d" "$d"; done
mount -t tmpfs -o nosuid,nodev tmpfs /tmp
mkdir -p "$SET"
mount --bind /run/set "$SET"
umount /run/set
rmdir /run/set

# Docker starts with its defaults, as on a new server. The machine's settings may name a data folder that all hosts
# would share, or a slow storage driver such as fuse-overlayfs. Settings that a test has written outlast a reboot.
[ -e "$DIR/upper/etc/docker/daemon.json" ] || rm -f /etc/docker/daemon.json

rm -f /etc/resolv.conf /etc/hostname /etc/hosts /etc/machine-id
echo nameserver 127.0.0.1 >/etc/resolv.conf
echo "$NAME" >/etc/hostname
hostname "$NAME"
printf '127.0.0.1 localhost\n%b' "$HOSTS" >/etc/hosts
tr -d - </proc/sys/kernel/random/uuid >/etc/machine-id
