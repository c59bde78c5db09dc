#!/usr/bin/env bash
# Builds the guests' Debian system into the folder $1: disk.img, vmlinuz, initrd.img, and id, the SSH key of the
# user "admin", who may use sudo. $2 is Debian's release, such as trixie. The mirror comes from this machine's apt.
set -euo pipefail
to=$1 release=$2
root=$(mktemp -d)
trap 'rm -rf --one-file-system "$root"' EXIT
chmod 755 "$root"

# shellcheck disable=SC2016 # apt fills these in
read -r mirror _ < <(apt-get indextargets --format '$(REPO_URI) $(RELEASE)' 'Origin: Debian' |
	grep -v -e -security -e -updates -e -backports) || {
	echo "apt knows no Debian mirror: run this on Debian, after apt-get update" >&2
	exit 1
}
# Without apparmor, Docker starts no container on Debian's kernel. firewalld needs libpam-systemd through a virtual
# package, which debootstrap doesn't resolve.
packages=systemd-sysv,udev,dbus,kmod,procps,iproute2,curl,restic,openssh-server,sudo,linux-image-cloud-amd64
packages+=,docker.io,apparmor,docker-registry,iptables,nftables,ufw,firewalld,libpam-systemd
[ "$release" = bookworm ] || packages+=,docker-cli # since Debian 13, docker.io only recommends it
debootstrap --variant=minbase --include="$packages" "$release" "$root" "$mirror" || {
	tail -n 30 "$root/debootstrap/debootstrap.log" >&2
	exit 1
}

chroot "$root" systemctl enable systemd-networkd
chroot "$root" systemctl disable firewalld docker-registry apt-daily.timer apt-daily-upgrade.timer
chroot "$root" useradd --create-home admin
echo 'admin ALL=(ALL) NOPASSWD: ALL' >"$root/etc/sudoers.d/admin"

mkdir -p "$to" "$root/home/admin/.ssh"
rm -f "$to/id"
ssh-keygen -q -t ed25519 -N '' -C '' -f "$to/id"
mv "$to/id.pub" "$root/home/admin/.ssh/authorized_keys"

# All guests start from one disk. The kernel's command line sets the name, and the hardware address the IP address.
rm -f "$root/etc/hostname" "$root"/var/cache/apt/archives/*.deb
: >"$root/etc/machine-id"
echo 'nameserver 127.0.0.1' >"$root/etc/resolv.conf"
for n in 1 2; do
	printf '[Match]\nMACAddress=52:54:00:00:00:0%s\n[Network]\nAddress=10.79.0.1%s/24\n' $n $n \
		>"$root/etc/systemd/network/v$n.network"
	echo "10.79.0.1$n v$n" >>"$root/etc/hosts"
done

cp -L "$root/vmlinuz" "$root/initrd.img" "$to"
mke2fs -q -F -t ext4 -d "$root" "$to/disk.new" 4G
mv "$to/disk.new" "$to/disk.img"
