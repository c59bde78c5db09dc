# shellcheck shell=sh
# The functions of the scripts in this folder. MODE is compose, machine or cluster. Each function works on the project in
# the current folder, which is named after that folder.

# make_image FILE saves this host's busybox as the image busybox:1.
make_image() {
	root=$(mktemp -d) program=$(command -v busybox)
	mkdir "$root/bin" "$root/tmp" "$root/etc"
	chmod 755 "$root" && chmod 1777 "$root/tmp"
	for library in $(ldd "$program" | grep -o '/[^ ]*'); do install -D "$library" "$root$library"; done
	cp "$program" "$root/bin/busybox"
	for applet in $(busybox --list | grep -vx busybox); do ln -s busybox "$root/bin/$applet"; done
	echo 'root:x:0:0::/:/bin/sh' >"$root/etc/passwd"
	tar -c -C "$root" . | docker import -c 'ENV PATH=/bin' - busybox:1
	docker save -o "$1" busybox:1
}

# prepare_host FILE loads the image, creates the Docker network "outer", and attaches a client with the address 192.0.2.2.
prepare_host() {
	docker load -i "$1"
	docker network create outer
	ip netns add client
	ip link add client type veth peer name eth0 netns client
	ip address add 192.0.2.1/24 dev client && ip link set client up
	ip -n client address add 192.0.2.2/24 dev eth0 && ip -n client link set eth0 up
	ip -n client route add default via 192.0.2.1
}

# outside COMMAND... runs a command as that client.
outside() { nsenter --net=/run/netns/client "$@"; }

project() { basename "$PWD"; }

# up [FLAG...] starts or updates the project, and removes it when the script ends.
up() {
	projects="$PWD ${projects-}"
	trap down EXIT
	if [ "$MODE" = compose ]; then
		"$COMPOSE" "$@" up -d
	elif [ $# = 0 ]; then
		"$ORCH" deploy --yes --timeout "${TIMEOUT:-3m}" compose.yml
	else
		"$ORCH" deploy --yes --timeout "${TIMEOUT:-3m}" "$@"
	fi >>"$LOG" 2>&1 </dev/null
}

down() {
	for folder in $projects; do
		cd "$folder" || return
		if [ "$MODE" = compose ]; then "$COMPOSE" down -t 1; else "$ORCH" stack rm --yes "$(project)"; fi || true
	done >/dev/null 2>&1
}

# inside SERVICE SCRIPT runs a script in a container.
inside() {
	if [ "$MODE" = compose ]; then
		"$COMPOSE" exec -T "$1" sh -c "$2"
	else
		"$ORCH" exec "$(project)/$1" -- sh -c "$2"
	fi </dev/null
}

# inspect SERVICE... saves what Docker says about each service's container, for the comparison with Compose's.
inspect() {
	for service; do
		if [ "$MODE" = compose ]; then
			id=$("$COMPOSE" ps -aq "$service")
		else # a sidecar's container is named after its task
			id=$(docker ps -a --format '{{.Names}}' | grep -E "^orch-$(project)-(.*-)?${service}[-.0-9]*-[0-9a-f]{6}$")
		fi
		docker inspect "$id" >"$service.inspect"
	done 2>>"$LOG"
}

# fetch SERVICE HOST prints the page that a container gets from a host name, or fails.
fetch() { inside "$1" "timeout 5 wget -qO- http://$2/"; }

# soon COMMAND... repeats a command until it succeeds, because Compose doesn't wait for programs to listen.
soon() {
	for _ in $(seq 40); do
		"$@" 2>/dev/null && return
		sleep 0.5
	done
	"$@"
}

# see NAME COMMAND... prints a probe's result in one line.
see() {
	name=$1
	shift
	echo "$name: $( ("$@" 2>>"$LOG" || echo failed) | tr -s '\n ' ' ')"
}
