# Code generated from playbooks/lib/postgres/scripts/archive/fetch-wal.sh by `go generate ./engine/dispatch`.
# DO NOT EDIT.
# shellcheck shell=sh
abort_recovery=200

for file in "$1/wal/$2" "$1/wal/$2.partial" "$1/open/$2" "$1/wal/$2"; do
	problem=$(LC_ALL=C cp "$file" "$3" 2>&1) && exit 0
	case $problem in
	*': No such file or directory') continue ;;
	esac
	echo "$problem" >&2
	exit $abort_recovery
done
exit 1
