#!/bin/sh
# Copies Docker Compose 2 from the packages of Debian 13 to the file $1.
# The first run needs root and the mirror of this machine's apt; later ones use its cached result.
set -eu
# shellcheck source-path=SCRIPTDIR source=debian13.sh
. "$(dirname "$0")/debian13.sh"
program=$cache/docker-compose-2
if [ ! -f "$program" ]; then
	prepare_apt
	(cd "$work/debs" && apt download docker-compose)
	dpkg-deb -x "$work"/debs/*.deb "$work/root"
	cp "$work/root/usr/libexec/docker/cli-plugins/docker-compose" "$program.$$"
	mv "$program.$$" "$program"
fi
cp "$program" "${1:?usage: compose2.sh FILE}"
