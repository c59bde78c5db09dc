#!/bin/sh
# `make install` and `make uninstall`. It uses only what POSIX and macOS have.
# $1 install or uninstall, $2 the folder (DESTDIR and PREFIX), $3 make, then the Linux binaries for other platforms
set -eu
umask 022
action=$1 to=$2 make=$3
shift 3
completions='bash-completion/completions/orch zsh/site-functions/_orch fish/vendor_completions.d/orch.fish'

die() {
	printf '%s\n' "$@" >&2
	exit 1
}

# Fails before anything has changed if a folder can't be written or created.
check_access() {
	case $to in
	\~*) die "Cannot $action orch in $to: the shell did not expand the ~. Use PREFIX=\$HOME${to#?}" ;;
	esac
	for dir in bin lib/orch share/man/man1 share/bash-completion/completions share/zsh/site-functions \
		share/fish/vendor_completions.d; do
		dir=$to/$dir
		[ "$action" = install ] || [ -e "$dir" ] || continue
		while [ ! -e "$dir" ]; do dir=$(dirname "$dir"); done
		[ -d "$dir" ] || die "Cannot $action orch in $to: $dir is not a folder."
		[ -w "$dir" ] && continue
		[ "$action" = install ] || die "Cannot uninstall orch: $dir is not writable. Run \`sudo make uninstall\`."
		die "Cannot install orch: $dir is not writable. Run one of these:" \
			"  make && sudo make install" "  make install PREFIX=\$HOME/.local"
	done
}

# Succeeds if `make` has built everything since the source last changed.
is_built() {
	for file in bin/orch bin/share/man/man1/orch.1 "$@"; do [ -f "$file" ] || return 1; done
	[ -f bin/.built ] &&
		[ -z "$(find bin/orch go.mod go.sum agent builtins cmd engine internal playbooks -type f -newer bin/.built)" ]
}

# Under sudo, it prefers the user's build: root may lack Go, and would leave files that the user can't replace.
build() {
	if ! command -v go >/dev/null; then
		is_built "$@" || die "Cannot install orch: it is not built from the current source, and go is not on PATH." \
			"Run \`make\` as a user who has Go, then run this command again."
	elif [ -z "${SUDO_USER:-}" ] || ! is_built "$@"; then
		"$make" --no-print-directory all
	fi
}

# Replaces a program in one step. One that is running keeps its old file.
put_program() {
	cp "$1" "$2.new"
	chmod 755 "$2.new"
	mv -f "$2.new" "$2"
}

# Removes all but the program. Man pages are recognized by their title line: other programs may be named orch-*.
remove_data() {
	rm -f "$to/lib/orch/orch-linux-amd64" "$to/lib/orch/orch-linux-arm64"
	for file in $completions; do rm -f "$to/share/$file"; done
	for page in "$to"/share/man/man1/orch*.1; do
		if grep -qs '^\.TH .* "orch [^"]*" orch$' "$page"; then rm -f "$page"; fi
	done
}

is_run_by_unit() { grep -qsF "ExecStart=$to/bin/orch " /etc/systemd/system/orch.service; }

check_access
if [ "$action" = uninstall ]; then
	if [ ! -e "$to/bin/orch" ] && [ ! -e "$to/lib/orch" ]; then
		echo "orch is not installed in $to. If it is elsewhere, set PREFIX."
		exit 0
	fi
	remove_data
	rm -f "$to/bin/orch" "$to/share/doc/orch/LICENSE"
	rmdir "$to/lib/orch" "$to/share/doc/orch" 2>/dev/null || true
	echo "Removed orch from $to. Running tasks, data and contexts are untouched."
	if is_run_by_unit; then echo "Warning: orch.service needs $to/bin/orch to start again." >&2; fi
	exit 0
fi

build "$@"
remove_data
mkdir -p "$to/bin" "$to/lib/orch" "$to/share/man/man1" "$to/share/doc/orch"
for file; do put_program "$file" "$to/lib/orch/${file##*/}"; done
put_program bin/orch "$to/bin/orch"
install -m 644 bin/share/man/man1/*.1 "$to/share/man/man1"
install -m 644 LICENSE "$to/share/doc/orch"
for file in $completions; do
	mkdir -p "$to/share/${file%/*}"
	install -m 644 "bin/share/$file" "$to/share/$file"
done
echo "Installed $(bin/orch version) as $to/bin/orch."
if is_run_by_unit; then echo "To switch this node to it, run \`systemctl restart orch\`. Tasks keep running."; fi
if [ -z "${DESTDIR:-}" ]; then
	case $(command -v orch || true) in
	"$to/bin/orch") ;;
	"") echo "Add $to/bin to your PATH to run it." ;;
	*) echo "Your PATH finds another orch first: $(command -v orch)" ;;
	esac
fi
