package dataplane

import (
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/vishvananda/netlink"

	"orch/agent/dataplane/endpoints"
	"orch/agent/dataplane/firewall"
	"orch/agent/dataplane/overlay"
	"orch/agent/dataplane/transparent"
	"orch/agent/dataplane/vip"
	"orch/agent/dataplane/wireguard"
	"orch/engine/api"
)

// Networks connects networks across hosts, which takes root.
type Networks struct {
	mesh      *wireguard.Mesh
	overlay   *overlay.Overlay
	virtual   *vip.Addresses
	firewall  *firewall.Firewall
	admission *firewall.Admission
	mark      string // alias of the bridges that are this cluster's
	lock      io.Closer
}

// openNetworks returns an error with the reason if this host can't take part.
func openNetworks(cfg Config) (*Networks, error) {
	if os.Geteuid() != 0 {
		return nil, errors.New("orch doesn't run as root there")
	}
	if cfg.RemoteDocker {
		return nil, errors.New("its Docker is on another host")
	}
	owner := Owner{cfg.Cluster, cfg.NodeID}
	p := &Networks{
		virtual:  &vip.Addresses{Logger: cfg.Logger},
		firewall: &firewall.Firewall{Table: owner.device(), Bridge: overlay.Bridge, Logger: cfg.Logger},
		mark:     owner.mark(),
	}
	p.admission = &firewall.Admission{
		Firewall: p.firewall, Mesh: owner.device(), VXLANPort: overlay.EncryptedPort, Logger: cfg.Logger,
	}
	if cfg.Peers == nil {
		return p, nil // there are no other hosts
	}
	lock, err := lockHost(cfg.Cluster)
	if err != nil {
		return nil, err
	}
	m, err := wireguard.Open(cfg.Dir, owner.unique(), cfg.Peers.Port+1)
	if err != nil {
		lock.Close()
		return nil, err
	}
	p.lock = lock
	p.mesh = m
	p.overlay = &overlay.Overlay{Mesh: m, Firewall: p.firewall, Logger: cfg.Logger}
	return p, nil
}

// release frees the host lock. Leaving that to the process's exit isn't enough, because the next agent may run in the
// same process. n may be nil.
func (n *Networks) release() {
	if n != nil && n.lock != nil {
		n.lock.Close()
	}
}

// connect makes a controller apply the endpoint table here, too.
func (n *Networks) connect(c *endpoints.Controller) {
	c.Virtual = n.virtual
	c.Firewall = n.firewall
	c.Admitter = n.admission
	c.Redirector = n.firewall
	c.Replies = &endpoints.Replies{Route: n.firewall.RouteReplies, FindPath: transparent.FindPath}
	if n.overlay != nil {
		c.Overlay = n.overlay
	}
}

// Bridge implements docker.Plane.
func (n *Networks) Bridge(vni uint32) string { return overlay.Bridge(vni) }

// Attach implements docker.Plane.
func (n *Networks) Attach(t *api.TaskNetwork) error {
	n.claim(overlay.Bridge(t.Vni))
	if err := n.firewall.AttachGateway(api.Gateway(t.Subnet)); err != nil {
		return err
	}
	if t.Spec.GetInternal() {
		if err := n.firewall.Attach(&api.InternalNetwork{Vni: t.Vni, Gateway: api.Gateway(t.Subnet)}); err != nil {
			return err
		}
	}
	if n.overlay != nil {
		n.overlay.Attach(t.Vni)
	}
	return nil
}

// BlockLinkLocal implements docker.Plane.
func (n *Networks) BlockLinkLocal(address string) error { return n.firewall.BlockStartingTask(address) }

// tend restores firewall rules and routes that other programs removed, and renews the mesh's key.
func (n *Networks) tend(log *slog.Logger) {
	n.firewall.Check()
	n.admission.Check()
	if n.overlay != nil {
		n.overlay.Check()
	}
	n.renew(log)
}

// claim marks a bridge as this cluster's. A bridge outlives its stack while a foreign container is attached to it, and
// the stack's next release must get the same subnet. The mark keeps the bridge's route out of the node's facts, where
// it would make the engine avoid that subnet.
func (n *Networks) claim(bridge string) {
	l, err := netlink.LinkByName(bridge)
	if err == nil && l.Attrs().Alias != n.mark {
		_ = netlink.LinkSetAlias(l, n.mark) // without it, the next release gets another subnet
	}
}

// renew replaces the mesh's key if it is old; the node's facts announce the new one.
func (n *Networks) renew(log *slog.Logger) {
	if n.mesh == nil {
		return
	}
	switch changed, err := n.mesh.Renew(time.Now()); {
	case err != nil:
		log.Warn("cannot renew the mesh's key; the old one stays in use", "error", err)
	case changed:
		log.Info("the mesh's key is being replaced")
	}
}

// errors returns the current errors by network, or "mesh".
func (n *Networks) errors() map[string]string {
	if n.overlay == nil {
		return nil
	}
	return n.overlay.Errors()
}

// facts returns what the engine and other nodes need to know: the mesh's key and port, this host's routes and MTU.
func (n *Networks) facts(address string, own []string, log *slog.Logger) *api.PlaneFacts {
	f := &api.PlaneFacts{}
	if n.mesh != nil {
		f.MeshKey = n.mesh.Key()
		f.MeshPort = uint32(n.mesh.Port())
		f.MeshKind = n.mesh.Kind()
	}
	routes, err := netlink.RouteList(nil, netlink.FAMILY_V4)
	if err != nil {
		log.Warn("cannot list this host's routes", "error", err)
	}
	// The engine chooses subnets that avoid the host's routes. Those of the cluster's own networks don't count.
	isOurs := func(r netlink.Route) bool { return slices.Contains(own, r.Dst.String()) || n.isOwnLink(r.LinkIndex) }
	f.Routes, f.GatewayRoutes = destinations(slices.DeleteFunc(routes, isOurs))
	f.Mtu = mtu(address)
	return f
}

// destinations returns the sorted destinations of routes, and those of them that only lead to gateways. It leaves out
// default routes, including the two halves with which VPNs override one.
func destinations(routes []netlink.Route) (all, viaGateway []string) {
	isOnLink := map[string]bool{}
	for _, r := range routes {
		to, err := netip.ParsePrefix(r.Dst.String())
		if err != nil {
			continue
		}
		if isDefault := to.Bits() <= 1 || to.Addr().IsUnspecified(); isDefault {
			continue
		}
		hasGateway := r.Gw != nil || r.Via != nil || r.MultiPath != nil
		isOnLink[to.String()] = isOnLink[to.String()] || !hasGateway // a destination may have several routes
	}
	all = slices.Sorted(maps.Keys(isOnLink))
	return all, slices.DeleteFunc(slices.Clone(all), func(to string) bool { return isOnLink[to] })
}

// isOwnLink reports whether a link is the mesh's, or the bridge of one of this cluster's networks.
func (n *Networks) isOwnLink(index int) bool {
	l, err := netlink.LinkByIndex(index)
	if err != nil {
		return false
	}
	isMesh := n.mesh != nil && l.Attrs().Name == n.mesh.Device()
	return isMesh || l.Attrs().Alias == n.mark
}

// mtu returns the MTU of the link that has an address of this host, or 0 if none has.
func mtu(address string) int32 {
	ip := net.ParseIP(address)
	all, err := netlink.AddrList(nil, netlink.FAMILY_ALL)
	if err != nil || ip == nil {
		return 0
	}
	i := slices.IndexFunc(all, func(a netlink.Addr) bool { return a.IP.Equal(ip) })
	if i < 0 {
		return 0
	}
	l, err := netlink.LinkByIndex(all[i].LinkIndex)
	if err != nil || l.Attrs().Flags&net.FlagLoopback != 0 {
		return 0
	}
	return int32(l.Attrs().MTU)
}
