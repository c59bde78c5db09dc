#!/bin/sh
# Runs the command by whose name it is called, unless this call is the one that has to fail. Each call leaves a file
# such as calls/cat#2.
name=${0##*/}
count=1
set -C # so that two commands of a pipeline can't take the same number
until true 2>/dev/null >"${0%/*}/../calls/$name#$count"; do
	count=$((count + 1))
	[ $count -lt 10000 ] || exit 125
done
if [ "$name#$count" = "$FAILING_CALL" ]; then
	echo "$FAILING_CALL fails with $FAILING_STATUS: $*" >&2
	exit "$FAILING_STATUS"
fi
IFS=:
for folder in $REAL_PATH; do
	[ ! -x "$folder/$name" ] || exec "$folder/$name" "$@"
done
echo "$name: not found" >&2
exit 127
