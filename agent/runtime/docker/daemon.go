package docker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/system"
	"github.com/vishvananda/netlink"
)

// traits are the ways in which a daemon differs from Docker Engine that runs as root on this host.
type traits struct {
	podman    bool
	desktop   bool // it runs in the virtual machine of Docker Desktop
	rootless  bool
	remapped  bool // the user ids in containers are not those of the host
	selinux   bool
	unrouted  bool   // this host has no route to the default bridge
	natBridge string // see NATBridge
	// elsewhere is set if the daemon's data folder isn't on this host, as orch sees it.
	elsewhere bool
	root      string // that folder
	// imageFolders hold its images; see findImageFolders.
	imageFolders [2]string

	containerd bool        // it keeps images in the containerd store
	platform   string      // see platformOf
	registries *registries // nil if /info is forbidden
}

// traitsOf reads the responses to /version and /info; daemon_test.go names the sources.
func traitsOf(v types.Version, info system.Info) traits {
	has := func(option string) bool { return slices.Contains(info.SecurityOptions, "name="+option) }
	isPodman := func(c types.ComponentVersion) bool { return c.Name == podmanEngine }
	return traits{
		podman:   slices.ContainsFunc(v.Components, isPodman),
		desktop:  strings.HasPrefix(info.OperatingSystem, "Docker Desktop"),
		rootless: has("rootless"), remapped: has("rootless") || has("userns"), selinux: has("selinux"),
		containerd: slices.Contains(info.DriverStatus, [2]string{"driver-type", "io.containerd.snapshotter.v1"}),
		platform:   platformOf(v.Os, v.Arch),
	}
}

// platformOf returns the platform of a daemon or an image, such as linux/arm64, or "" if it doesn't say.
func platformOf(system, arch string) string {
	if system == "" || arch == "" {
		return ""
	}
	return system + "/" + arch
}

const podmanEngine = "Podman Engine"

// isolated returns why this host can't connect to the addresses of containers, or "" if it can.
func (t traits) isolated() string {
	switch {
	case t.desktop:
		return "Docker Desktop runs them in a virtual machine"
	case t.rootless && t.podman:
		return "rootless Podman runs them in a private network"
	case t.rootless:
		return "rootless Docker runs them in a private network"
	case t.unrouted:
		return "orch has no route to Docker's networks"
	}
	return ""
}

// traitsMaxAge is how long Facts uses known traits. For each /info, the daemon runs several programs.
const traitsMaxAge = time.Minute

// traits returns the daemon's traits. It asks the daemon unless it has done so within maxAge.
func (r *Runtime) traits(ctx context.Context, maxAge time.Duration) (traits, error) {
	t, isFresh := r.cachedTraits(maxAge)
	if isFresh {
		return t, nil
	}
	unlock, err := r.busy.Lock(ctx, "traits") // all tasks want them at the same time
	if err != nil {
		return t, err
	}
	defer unlock()
	t, isFresh = r.cachedTraits(maxAge)
	if isFresh { // another caller has fetched them while this one waited for the lock
		return t, nil
	}
	current, err := r.queryTraits(ctx)
	if err != nil {
		return t, err // callers that only log the error continue with the last known traits
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.knownTraits = current
	r.traitsAt = time.Now()
	return current, nil
}

// queryTraits gets the traits from the daemon, and from a look at this host.
func (r *Runtime) queryTraits(ctx context.Context) (traits, error) {
	v, err := r.docker().ServerVersion(ctx)
	if err != nil {
		return traits{}, err
	}
	info, err := r.docker().Info(ctx)
	isInfoForbidden := cerrdefs.IsPermissionDenied(err) // by a proxy in front of the socket
	if err != nil && !isInfoForbidden {
		return traits{}, fmt.Errorf("cannot read Docker's settings: %w", r.plain(err))
	}
	t := traitsOf(v, info)
	if !isInfoForbidden {
		t.registries = new(newRegistries(info))
	}
	t.root = info.DockerRootDir
	if t.root != "" {
		_, err := os.Stat(t.root)
		t.elsewhere = errors.Is(err, fs.ErrNotExist)
	}
	t.imageFolders = r.findImageFolders(ctx, t, info)
	// Podman creates a bridge with its first container, and a remote daemon may be behind the default route.
	if !t.podman && r.isLocal() {
		bridge, _ := r.docker().NetworkInspect(ctx, network.NetworkBridge, network.InspectOptions{}) // it may have none
		t.unrouted = isUnrouted(bridge)
		// "iptables": false turns this off, too (verifyDaemonSettings in moby's daemon/daemon_unix.go).
		if bridge.Options["com.docker.network.bridge.enable_ip_masquerade"] == "true" && t.isolated() == "" {
			t.natBridge = bridge.Options[bridgeOption]
		}
	}
	return t, nil
}

// recentTraits returns the daemon's traits, usually without a request: Facts refreshes them before they are too old.
func (r *Runtime) recentTraits(ctx context.Context) (traits, error) {
	return r.traits(ctx, 2*traitsMaxAge)
}

// sharesHost reports whether the daemon runs on this host, and sees the same files as orch.
func (r *Runtime) sharesHost(daemon traits) bool {
	return r.isLocal() && !daemon.desktop && !daemon.elsewhere
}

func (r *Runtime) cachedTraits(maxAge time.Duration) (t traits, isFresh bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.knownTraits, time.Since(r.traitsAt) < maxAge
}

// NATBridge returns the name of Docker's default bridge if the daemon keeps a NAT rule for it on this host. It returns
// "" if it doesn't, or if it has stopped. It doesn't ask the daemon.
func (r *Runtime) NATBridge() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.traitsAt.IsZero() {
		return ""
	}
	return r.knownTraits.natBridge
}

// isUnrouted reports whether it is certain that this host has no route to the default bridge other than its default
// route. That is so if the socket leads to a virtual machine, or if orch runs in another network namespace.
func isUnrouted(bridge network.Inspect) bool {
	// All tables count: the local one has the bridge's own address even while the bridge is down.
	routes, err := netlink.RouteListFiltered(netlink.FAMILY_V4, &netlink.Route{}, netlink.RT_FILTER_TABLE)
	if err != nil {
		return false
	}
	for _, c := range bridge.IPAM.Config {
		if subnet, err := netip.ParsePrefix(c.Subnet); err == nil && subnet.Addr().Is4() {
			return !slices.ContainsFunc(routes, func(route netlink.Route) bool {
				to, err := netip.ParsePrefix(route.Dst.String())
				return err == nil && to.Bits() > 0 && to.Overlaps(subnet)
			})
		}
	}
	return false
}
