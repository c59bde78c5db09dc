# shellcheck shell=dash
# Looks after the partial segments of a history. Part of receive.sh.
#
# pg_receivewal renames wal/X.partial to wal/X when it is complete. A backup that has listed the folder just before
# would get neither, so each partial segment also has the hard link open/X.

# secure_partials HISTORY puts the partial segments on disk, under names that a backup can't miss.
# Deletes: the links to segments that are complete.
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

# repair_partials HISTORY SIZE undoes what a backup of the running archive, or a full disk, has left.
# Deletes: each link, once its segment is in wal/, and the partial segments that are blank or also exist complete.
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
			# This only pads the file. pg_receivewal refuses a partial segment that is too short.
			truncate -c -s ">$size" "wal/$partial" || exit
		fi
	done
)

# is_blank FILE reports whether a segment only has the zeros with which pg_receivewal creates it.
is_blank() {
	local used_bytes
	# If tr fails, the word that takes the place of its output makes the segment count as used.
	used_bytes=$({ tr -d '\0' <"$1" || echo unknown; } | wc -c) || exit
	[ "$used_bytes" = 0 ]
}
