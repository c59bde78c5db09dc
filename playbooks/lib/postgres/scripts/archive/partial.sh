# shellcheck shell=sh disable=SC2154
# Looks after the partial segments of $history, and their second names in its folder open. Part of receive.sh.

# secure_partials puts the partial segments on disk, under names that a backup can't miss.
secure_partials() (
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

# repair_partials undoes what a backup of the running archive, or a full disk, has left.
repair_partials() (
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

# is_blank FILE reports whether a segment only has the zeros with which pg_receivewal creates it.
is_blank() {
	# If tr fails, the word that takes the place of its output makes the segment count as used.
	used_bytes=$({ tr -d '\0' <"$1" || echo unknown; } | wc -c) || exit
	[ "$used_bytes" = 0 ]
}
