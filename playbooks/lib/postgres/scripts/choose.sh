# shellcheck shell=sh
# Makes this member's data the database; see choose.py.
exec python3 -B "${0%/*}/choose.py" "$@"
