# shellcheck shell=sh
# Functions for scripts that create images from the packages of Debian 13.
# shellcheck source-path=SCRIPTDIR source=../../../internal/testhosts/scripts/apt.sh
. "$(dirname "$0")/../../../internal/testhosts/scripts/apt.sh"
suffix=$(cat "$0" "$(dirname "$0")/debian13-image.sh" | sha256sum | cut -c1-12).tar
root=$work/root

# unpack fills $root with packages and their dependencies, without running their scripts.
unpack() {
	rm -rf "$root" "$work/debs"
	mkdir -p "$root/run" "$root/var" "$root/usr/local/bin"
	prepare_apt trixie
	packages=$(apt -s install bash dash coreutils findutils grep sed tar hostname libc-bin "$@" |
		awk '/^Inst / { print $2 }' | grep -Ev '^(perl|libperl|dpkg|debconf|systemd|libsystemd-shared|galera)')
	# shellcheck disable=SC2086 # a list of names
	(cd "$work/debs" && apt download $packages)
	for dir in bin sbin lib lib64; do mkdir -p "$root/usr/$dir" && ln -s "usr/$dir" "$root/$dir"; done
	ln -s /run "$root/var/run"
	for deb in "$work"/debs/*.deb; do
		dpkg-deb --fsys-tarfile "$deb" | tar -C "$root" -x --keep-directory-symlink --exclude ./usr/share/doc \
			--exclude ./usr/share/man --exclude ./usr/share/locale --exclude ./usr/share/info --exclude gconv
	done
	install -d -m 1777 "$root/tmp"
	printf 'root:x:0:0::/:/bin/sh\nwww-data:x:33:33::/var/www:/bin/sh\nmysql:x:999:999::/:/bin/sh\n' >"$root/etc/passwd"
	printf 'root:x:0:\nwww-data:x:33:\nmysql:x:999:\n' >"$root/etc/group"
}

# create imports the image $1:$2, with the further instructions. The function named $1 fills $root.
create() {
	archive=$cache/$1-$suffix image=$1:$2
	if [ ! -f "$archive" ]; then
		"$1"
		tar -C "$root" -cf "$archive.$$" .
		mv "$archive.$$" "$archive"
	fi
	shift 2
	docker import -c 'ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin' -c 'ENTRYPOINT ["docker-entrypoint.sh"]' "$@" \
		"$archive" "$image"
}

# set_stop_signal gives the image $1 the STOPSIGNAL $2, which an import can't set.
set_stop_signal() {
	printf 'FROM %s\nSTOPSIGNAL %s\n' "$1" "$2" | docker build -q -t "$1" -
}
