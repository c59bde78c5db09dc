# shellcheck shell=dash
# Computes with positions in the WAL, and reads segments. Nothing here changes the archive.
#
#   position  a byte's distance from the start of the WAL, as a decimal number
#   LSN       a position as PostgreSQL prints it, with its high and its low 32 bits in hexadecimal: 1/2A000028
#   segment   a file of the WAL. All have the same SIZE in bytes, and are numbered from the start of the WAL.
#   timeline  a branch of the WAL. Each promotion starts a new one, at a position that is called the fork.
#
# The name of a segment has three parts of eight hexadecimal digits: its timeline, the high 32 bits of its positions,
# and its index among the segments with those bits. With 16 MiB, timeline 3 has the LSN above in 00000003 00000001
# 0000002A, which is segment 298. See XLogFileName in PostgreSQL's src/include/access/xlog_internal.h.
# pg_receivewal adds ".partial" to the name until the segment is complete.

two_to_the_32=$((0x100000000))
record_header_bytes=24 # SizeOfXLogRecord

# from_hex DIGITS prints a hexadecimal number as a decimal one.
from_hex() { echo $((0x$1)); }

# lsn_to_position LSN
lsn_to_position() {
	local high="${1%/*}" low="${1#*/}"
	echo $((0x$high * two_to_the_32 + 0x$low))
}

# is_partial SEGMENT
is_partial() { [ "$1" != "${1%.partial}" ]; }

# timeline_of SEGMENT prints the eight digits of its timeline.
timeline_of() { printf %.8s "$1"; }

# segment_number SEGMENT SIZE prints the number of a segment, which is the same on every timeline.
segment_number() {
	local name="${1%.partial}" size="$2"
	local without_timeline="${name#????????}"
	local high="${without_timeline%????????}" index="${without_timeline#????????}"
	echo $((0x$high * (two_to_the_32 / size) + 0x$index))
}

# segment_number_at POSITION SIZE prints the number of the segment that has a position.
segment_number_at() { echo $(($1 / $2)); }

# position_in_segment SEGMENT OFFSET SIZE prints the position of a byte of a segment.
position_in_segment() {
	local segment="$1" offset="$2" size="$3" number
	number=$(segment_number "$segment" "$size") || return
	echo $((number * size + offset))
}

# offset_after_header POSITION SIZE prints where in its segment the header of the record at a position ends.
offset_after_header() { echo $(($1 % $2 + record_header_bytes)); }

# is_before SEGMENT OTHER SIZE reports whether a segment has a lower number than another one.
is_before() {
	local number other_number
	number=$(segment_number "$1" "$3") || exit
	other_number=$(segment_number "$2" "$3") || exit
	[ "$number" -lt "$other_number" ]
}

# list_segments FOLDER prints the names of the segments, the newest first: by number, and then by timeline.
list_segments() (
	names=$(list_folder "$1/" '*' -r -k 1.9,1.24 -k 1.1,1.8) || exit
	echo "$names" | sed -En '/^[0-9A-F]{24}(\.partial)?$/p'
)

# find_tail FOLDER SIZE prints "TAIL LENGTH RECORDLESS...", or nothing if the folder has no WAL. The tail is the newest
# segment that has WAL, and LENGTH is how many of its bytes are known to be WAL rather than padding. RECORDLESS are the
# partial segments after the tail, in which pg_waldump finds no record.
find_tail() (
	folder=$1 size=$2
	recordless=''
	segments=$(list_segments "$folder") || exit
	for segment in $segments; do
		if ! is_partial "$segment"; then
			echo "$segment $size $recordless"
			exit
		fi
		record=$(last_record "$folder" "$segment") || exit
		if [ -n "$record" ]; then
			# The header has the record's checksum, so it stands for the whole record in a comparison.
			length=$(offset_after_header "$record" "$size") || exit
			echo "$segment $length $recordless"
			exit
		fi
		recordless="$recordless $segment"
	done
)

# last_record FOLDER SEGMENT FILTERS... prints the position of the last record in a partial segment, or nothing if it
# has none. FILTERS are options of pg_waldump, and it fails if they leave no record.
# Deletes: only its own link in $RUN.
last_record() (
	folder=$1 segment=$2
	shift 2
	link=$RUN/${segment%.partial} # pg_waldump only reads files that are named like complete segments
	ln -sf "$folder/$segment" "$link" || exit
	line=$({
		pg_waldump "$@" "$link" 2>"$RUN/waldump"
		echo "status $?" >>"$RUN/waldump"
	} | tail -n 1) || exit
	rm "$link" || exit
	outcome=$(cat "$RUN/waldump") || exit

	# pg_waldump also exits with 1 where the WAL ends, so only its message tells that from a failure. See main and
	# search_directory in PostgreSQL's src/bin/pg_waldump/pg_waldump.c.
	case $outcome in
	*'out of memory'*) refuse "pg_waldump lacks the memory to read $segment." ;;
	*'could not find a valid record'*'status 1' | *'WAL segment size'*'status 1') exit 0 ;;
	*'error in WAL record'*'status 1' | *'status 0') # it has read up to the end of the WAL
		from_lsn=${line#* lsn: }
		[ "$from_lsn" != "$line" ] || refuse "pg_waldump has printed no record of $segment: $outcome"
		lsn_to_position "${from_lsn%%,*}"
		;;
	*) refuse "pg_waldump cannot read $segment: $outcome" ;;
	esac
)
