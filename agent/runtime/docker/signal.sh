# shellcheck shell=sh
# Sends signal $1 to the processes whose environment contains $0.
command -v grep >/dev/null || exit 127
grep -ls "$0" /proc/[0-9]*/environ | while read -r f; do
	f=${f#/proc/}
	kill -"$1" "${f%/environ}"
done
