# shellcheck shell=sh
# Creates an image of a release of Miniflux, with the settings of packaging/docker/alpine/Dockerfile in its source. The
# program is built once, which needs the Go module proxy.
# $1 the image's name; $2 the version; $3 the folder that keeps the program
if [ ! -x "$3/miniflux.app" ]; then
	GOBIN=$3 CGO_ENABLED=0 go install -trimpath -ldflags "-s -w -X miniflux.app/v2/internal/version.Version=$2" \
		"miniflux.app/v2@v$2"
fi
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
chmod 755 "$root"
install -D -m 755 "$3/miniflux.app" "$root/usr/bin/miniflux"
cp -L --parents /usr/share/zoneinfo/UTC "$root"
install -m 755 "$(command -v busybox)" "$root/usr/bin/busybox"
ldd "$root/usr/bin/busybox" | grep -o '/[^ ]*' | xargs -r cp -L --parents -t "$root"
for applet in ls touch; do ln -s busybox "$root/usr/bin/$applet"; done
tar -C "$root" -c . | docker import -c 'ENV PATH=/usr/bin LISTEN_ADDR=0.0.0.0:8080' -c 'USER 65534' \
	-c 'CMD ["/usr/bin/miniflux"]' - "$1"
