# shellcheck shell=sh
# Writes the scripts in its arguments, which are pairs of a name and a text, and runs convert.sh.
# All temporary files are in the volume, so that the database can be moved into its place.
set -e
export TMPDIR="${ORCH_PG_ARCHIVE:?}/.replay"
rm -rf "$TMPDIR"
mkdir "$TMPDIR"
while [ $# != 0 ]; do
	printf %s "$2" >"$TMPDIR/$1"
	shift 2
done
exec sh "$TMPDIR/convert.sh"
