#!/usr/bin/env bash
# Writes what `docker save` makes of a tiny image whose first and third layers are the same. It needs root, and runs a
# dockerd of its own, the first in PATH; `.ci/docker29` builds Docker 29 into bin/docker29. The files here are
# from Debian 12's Docker 20.10.24, and from Docker 29 (moby v2.0.0-beta.24):
#
#   ./save.sh docker20.tar.gz classic
#   PATH=$docker29:$PATH ./save.sh docker29-classic.tar.gz classic --feature containerd-snapshotter=false
#   PATH=$docker29:$PATH ./save.sh docker29-containerd.tar.gz buildkit
set -euo pipefail
if [ $$ != 1 ]; then
	exec unshare --net --mount --pid --fork --mount-proc bash "$0" "$@"
fi
out=$(realpath "$1") builder=$2
shift 2

ip link set lo up
for dir in /run /var/lib/docker /var/lib/containerd; do
	mkdir -p "$dir"
	mount -t tmpfs tmpfs "$dir"
done
export DOCKER_HOST=unix:///run/docker.sock
echo "{}" >/run/daemon.json # a storage driver in the usual file would select the classic store
dockerd --config-file /run/daemon.json --bridge none --iptables=false "$@" >/run/dockerd.log 2>&1 &
timeout 120 sh -c 'until docker version >/dev/null 2>&1; do sleep 0.2; done'

docker info --format "{{.ServerVersion}} {{.Driver}} {{.DriverStatus}}"

mkdir /run/context
cd /run/context
echo first >a
echo second >b
printf 'FROM scratch\nCOPY a /file\nCOPY b /file\nCOPY a /file\n' >Dockerfile
if [ "$builder" = buildkit ]; then
	# With a provenance attestation, as buildx asks for by default. The API needs no buildx.
	tar c . | curl --silent --fail --unix-socket /run/docker.sock --header 'Content-Type: application/x-tar' \
		--data-binary @- --url-query version=2 --url-query t=tiny \
		--url-query 'buildargs={"BUILDKIT_ATTEST_PROVENANCE": "mode=min"}' http://docker/build | tail -n 1
else
	docker build --tag tiny .
fi
docker save tiny | gzip -9n >"$out"
