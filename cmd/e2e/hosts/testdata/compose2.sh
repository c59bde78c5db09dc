#!/bin/sh
# Copies Docker Compose 2 from the packages of Debian 13 to the file $1.
# The first run needs root and the mirror of this machine's apt; later ones use its cached result.
set -eu
# shellcheck source-path=SCRIPTDIR source=../../../internal/testhosts/scripts/apt.sh
. "$(dirname "$0")/../../../internal/testhosts/scripts/apt.sh"
program=$cache/docker-compose-2
if [ ! -f "$program" ]; then
	prepare_apt trixie
	(cd "$work/debs" && apt download docker-compose)
	dpkg-deb -x "$work"/debs/*.deb "$work/root"
	cp "$work/root/usr/libexec/docker/cli-plugins/docker-compose" "$program.$$"
	mv "$program.$$" "$program"
fi
cp "$program" "${1:?usage: compose2.sh FILE}"
