# shellcheck shell=sh
# Lists what orch has put into Docker, in an order in which it can be removed:
# "KIND NAME CLUSTER", "volume NAME CLUSTER DRIVER" or "image NAME ID".
# Arguments: names of pulled images.
set -e
list() {
	kind=$1 fields="{{$2}} {{.Label \"orch.cluster\"}}"
	[ "$kind" != volume ] || fields="$fields {{.Driver}}"
	shift 2
	timeout 60 docker "$kind" ls "$@" --filter label=orch.cluster --format "$kind $fields"
}
list container .Names --all
list network .Name
list volume .Name
timeout 60 docker image ls --format 'image {{.Repository}}:{{.Tag}} {{.ID}}' localhost/orch/image
for name in "$@"; do
	if id=$(timeout 60 docker image inspect --format '{{.Id}}' "$name" 2>/dev/null); then echo "image $name $id"; fi
done
