# Code generated from playbooks/lib/postgres/scripts/archive/partial.sh by `go generate ./engine/dispatch`.
# DO NOT EDIT.
# shellcheck shell=dash

secure_partials() (
	history=$1
	cd "$history" || exit
	for link in open/*; do
		if [ -e "wal/${link#open/}" ]; then # the segment is complete
			rm "$link" || exit
		fi
	done
	partials=$(list_folder wal '*.partial') || exit
	for partial in $partials; do
		complete=${partial%.partial}
		[ ! -e "open/$complete" ] || continue
		ln "wal/$partial" "open/$complete" || [ -e "wal/$complete" ] || exit # it may just have been renamed
	done
	find open -type f -exec sync {} +
)

repair_partials() (
	history=$1 size=$2
	cd "$history" || exit
	links=$(list_folder open '*') || exit
	for link in $links; do
		if ! exists "wal/$link" && ! exists "wal/$link.partial"; then
			ln "open/$link" "wal/$link.partial" || exit
		fi
		rm "open/$link" || exit
	done
	partials=$(list_folder wal '*.partial') || exit
	for partial in $partials; do
		if exists "wal/${partial%.partial}" || is_blank "wal/$partial"; then
			rm "wal/$partial" || exit
		else
			truncate -c -s ">$size" "wal/$partial" || exit
		fi
	done
)

is_blank() {
	local used_bytes
	used_bytes=$({ tr -d '\0' <"$1" || echo unknown; } | wc -c) || exit
	[ "$used_bytes" = 0 ]
}
