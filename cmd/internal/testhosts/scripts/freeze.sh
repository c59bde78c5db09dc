# shellcheck shell=sh
# Freezes the file system of Host.OwnDisk, and no other, prints a line, and thaws it once standard input ends.
# $1 its mount point
# This process is not in the host's /proc.
device=$(findmnt --task 1 -no SOURCE --mountpoint "$1" | tail -n 1)
case $(losetup -nO BACK-FILE "$device") in
*/orch.img) ;;
*) exit 1 ;;
esac
trap '' HUP INT PIPE TERM
trap 'fsfreeze -u "$1"' EXIT
fsfreeze -f "$1"
echo frozen
cat >/dev/null
