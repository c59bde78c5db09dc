# shellcheck shell=sh disable=SC2154 # it follows apt.sh
# Unpacks Docker from the packages of a release of Debian. Its programs are then in the folder "programs".
# $1 the release, such as trixie; $2 the folder to create
release=$1 to=$2
packages='docker.io containerd runc tini libc6 libseccomp2'
[ "$release" = bookworm ] || packages="$packages docker-cli" # a package of its own since Debian 13

prepare_apt "$release"
# shellcheck disable=SC2086 # a list of names
(cd "$work/debs" && apt download $packages)
mkdir -p "$(dirname "$to")"
fresh=$(mktemp -d "$to.XXXXXX")
chmod 755 "$fresh"
for deb in "$work"/debs/*.deb; do dpkg-deb -x "$deb" "$fresh"; done

mkdir "$fresh/programs"
for name in docker dockerd docker-init docker-proxy containerd containerd-shim-runc-v2 runc; do
	folder=usr/sbin
	[ -e "$fresh/$folder/$name" ] || folder=usr/bin
	ln -s "../$folder/$name" "$fresh/programs/$name"
done

# The runc of Debian 13 needs a newer C library than Debian 12 has. A script that calls the loader would not do, because
# runc executes /proc/self/exe.
loader=$(cd "$fresh" && find . -type f -name 'ld-linux*')
patchelf --set-interpreter "$to/$loader" --force-rpath --set-rpath "$to/$(dirname "$loader")" "$fresh/usr/sbin/runc"

# Another test may have unpacked it meanwhile.
mv -T "$fresh" "$to" || { rm -r "$fresh" && [ -d "$to" ]; }
