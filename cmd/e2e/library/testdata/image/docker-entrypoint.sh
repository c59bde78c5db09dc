#!/bin/sh
# The scripts' work ends where they call the image's entrypoint, so this only records that they have.
echo "$1" >"$TMPDIR/started"
