# shellcheck shell=sh
# Kills the processes whose environment contains $0. It repeats that, as they may start others in the meantime.
command -v grep >/dev/null || exit 127
for _ in 1 2 3 4 5 6 7 8 9; do
	found=$(grep -ls "$0" /proc/[0-9]*/environ)
	[ -n "$found" ] || exit 0
	for f in $found; do
		f=${f#/proc/}
		kill -9 "${f%/environ}"
	done
done
exit 1
