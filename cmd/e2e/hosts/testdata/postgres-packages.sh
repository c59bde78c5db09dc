#!/bin/sh
# Runs the step of a Dockerfile that installs extensions, with the packages of Debian 13. They are only unpacked, into
# a temporary folder. $1 is the shell code of the step.
# shellcheck disable=SC2317 # the step calls the functions
set -eu
# shellcheck source-path=SCRIPTDIR source=../../../internal/testhosts/scripts/apt.sh
. "$(dirname "$0")/../../../internal/testhosts/scripts/apt.sh"
prepare_apt trixie
cd "$work/debs"

postgres() { echo 'postgres (PostgreSQL) 17.6'; }
apt_cache() {
	apt-cache -o Dir::Etc::sourcelist="$work/sources.list" -o Dir::Etc::sourceparts="$work/debs" \
		-o Dir::State::lists="$work/lists" -o Dir::State::status=/dev/null -o Dir::Cache="$work" "$@"
}
apt_get() {
	[ "$1" = install ] || return 0
	shift 3 # the options
	apt download "$1" && dpkg-deb -x "$1"_*.deb "$work"
}

step=$(printf '%s\n' "$1" | sed -E "s/apt-(get|cache)/apt_\1/g; s#/(usr|var)/#$work&#g")
set +eu
eval "$step"
