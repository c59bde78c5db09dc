#!/bin/sh
# Links $1 to an archive for `docker load`. It has postgres:17 of postgres-patroni-image.sh with the packages $3,
# and shop:2 from the text of a Dockerfile in $2. Only the first run builds them, in the Docker of $DOCKER_HOST.
set -eu
# shellcheck source-path=SCRIPTDIR source=../../../internal/testhosts/scripts/apt.sh
. "$(dirname "$0")/../../../internal/testhosts/scripts/apt.sh"
create=$(dirname "$0")/postgres-patroni-image.sh
saved=$cache/postgres-saved-$(echo "$2 $3" | cat "$0" "$create" - | sha256sum | cut -c1-12).tar

mkdir -p "$cache"
exec 9>"$saved.lock"
flock 9 # another test may be building the same images
if [ ! -f "$saved" ]; then
	"$create" postgres:17 "$3"
	echo "$2" | docker build -t shop:2 -
	docker save -o "$saved.new" postgres:17 shop:2
	mv "$saved.new" "$saved"
fi
ln -s "$saved" "$1"
