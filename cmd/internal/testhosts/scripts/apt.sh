# shellcheck shell=sh
# Gives the scripts of tests the packages of a release of Debian, from the mirror of this machine's apt. They get a
# temporary folder $work, and keep their results in $cache.
cache=${XDG_CACHE_HOME:-$HOME/.cache}/orch-test
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# apt is apt-get on a Debian that has nothing installed.
apt() {
	apt-get -qq -o Dir::Etc::sourcelist="$work/sources.list" -o Dir::Etc::sourceparts="$work/debs" \
		-o Dir::State::lists="$work/lists" -o Dir::State::status=/dev/null -o Dir::Cache="$work" \
		-o APT::Sandbox::User=root -o APT::Install-Recommends=0 -o Acquire::Languages=none "$@"
}

# prepare_apt fetches the list of packages of the release $1, and creates $work/debs for downloads.
prepare_apt() {
	mkdir -p "$work/lists/partial" "$work/debs" "$cache"
	# shellcheck disable=SC2016 # a field of apt
	mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | head -n 1)
	[ -n "$mirror" ] || { echo "apt knows no mirror of Debian; run apt-get update" >&2; exit 1; }
	echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $1 main" >"$work/sources.list"
	apt update
}
