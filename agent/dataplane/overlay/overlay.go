// Package overlay connects a network's bridges on different hosts. Each bridge has a vxlan
// device that reaches the others, through the mesh if the network is encrypted. Nothing is
// flooded or learnt: the engine sends the location of each task, and the kernel answers ARP
// requests for tasks on other hosts. A device exists while there is both a bridge here and a
// task elsewhere, and is restored whenever links change, as they do when a container runtime
// restarts.
package overlay

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/internal/wake"
)

// UDP ports of vxlan on every node. They differ from the standard one, which other programs use.
const (
	// PlainPort is for networks that aren't encrypted.
	PlainPort = api.PlainNetworkPort
	// EncryptedPort is only admitted from the mesh.
	EncryptedPort = 4751
)

const (
	// settle is the delay before reacting to a burst of link changes.
	settle = 100 * time.Millisecond
	// retry is the pause before retrying after a failure.
	retry = 2 * time.Second
)

// burst is the size of the buffer for the kernel's announcements in bytes: hundreds of tasks
// may start or stop at once.
const burst = 4 << 20

// Bridge returns the name of a network's bridge, which is the same on every host.
func Bridge(vni uint32) string { return fmt.Sprintf("orb%06x", vni) }

func device(vni uint32) string { return fmt.Sprintf("orv%06x", vni) }

// Mesh carries the traffic of encrypted networks.
type Mesh interface {
	Device() string
	// Set brings up the device of a node with this address. key is the node's public key as its peers know it.
	Set(address, key string, peers []*api.MeshPeer) error
}

// Firewall closes a UDP port to all datagrams that don't come from a device.
type Firewall interface {
	RestrictPort(port uint16, device string) error
}

// Overlay manages a node's vxlan devices. It is safe for concurrent use.
type Overlay struct {
	Mesh     Mesh
	Firewall Firewall
	Logger   *slog.Logger

	failed   wake.Signal // something is to be retried
	changing sync.Mutex  // held while everything is applied, which may wait for the mesh

	mu      sync.Mutex      // not held while waiting for the mesh
	kernel  *netlink.Handle // open while want is set
	want    *api.Overlay
	meshed  *api.Overlay         // the settings of the mesh
	peered  map[string]time.Time // when the mesh got each of its peers, by address
	devices map[uint32]*joined   // by VNI
	errors  map[string]string    // current errors, by network or "mesh"
}

// Overlay replaces the wanted state, and applies only what differs from the last one: most
// changes of the cluster don't affect a node's networks.
func (o *Overlay) Overlay(want *api.Overlay) {
	o.changing.Lock()
	defer o.changing.Unlock()
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.kernel == nil {
		var err error
		if o.kernel, err = netlink.NewHandle(unix.NETLINK_ROUTE); err != nil {
			o.kernel = &netlink.Handle{} // opens a socket for each request
		}
	}
	// The devices send from this node's addresses. If one of those has changed, every network counts as new.
	before := map[uint32]*api.OverlayNetwork{}
	if o.want.GetMeshAddress() == want.MeshAddress && o.want.GetHostAddress() == want.HostAddress {
		for _, n := range o.want.GetNetworks() {
			before[n.Vni] = n
		}
	}
	o.want = want
	o.sync(func(n *api.OverlayNetwork) bool { return !proto.Equal(before[n.Vni], n) })
}

// Attach connects a network whose bridge was just created to other hosts, before a task uses
// it.
func (o *Overlay) Attach(vni uint32) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.want == nil {
		return
	}
	for _, n := range o.want.Networks {
		if n.Vni != vni {
			continue
		}
		if !o.report(n.Id, o.join(n)) {
			o.failed.Set()
		}
	}
}

// sync applies the wanted mesh, and the networks that differ; o.changing and o.mu are held.
func (o *Overlay) sync(differs func(*api.OverlayNetwork) bool) {
	if o.want == nil {
		return
	}
	if o.devices == nil {
		o.devices = map[uint32]*joined{}
	}
	ok := o.report("mesh", o.syncMesh())
	wanted := map[uint32]bool{}
	current := map[string]bool{"mesh": true} // the keys of o.errors that still apply
	for _, n := range o.want.Networks {
		wanted[n.Vni] = true
		current[n.Id] = true
		if differs(n) {
			if !o.report(n.Id, o.join(n)) {
				ok = false
			}
		}
	}
	for vni := range o.devices {
		if !wanted[vni] {
			current[device(vni)] = true
			if !o.report(device(vni), remove(o.kernel, device(vni))) {
				ok = false
				continue // it stays in o.devices, where the retry finds it
			}
			delete(o.devices, vni)
		}
	}
	maps.DeleteFunc(o.errors, func(what, _ string) bool { return !current[what] })
	if !ok {
		o.failed.Set()
	}
}

// report logs an error unless the last one was the same. It reports whether there was none.
func (o *Overlay) report(what string, err error) (ok bool) {
	if o.errors == nil {
		o.errors = map[string]string{}
	}
	if err == nil {
		delete(o.errors, what)
		return true
	}
	if text := err.Error(); o.errors[what] != text {
		o.errors[what] = text
		o.Logger.Error("cannot connect a network to other hosts; retrying", "network", what, "error", err)
	}
	return false
}

// Errors returns the current errors by network, or "mesh".
func (o *Overlay) Errors() map[string]string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return maps.Clone(o.errors)
}

// HasPeer reports whether the mesh is up and has a peer with this address.
func (o *Overlay) HasPeer(address string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.ContainsFunc(o.meshed.GetPeers(), func(p *api.MeshPeer) bool { return p.Address == address })
}

// PeeredAt returns when the mesh got the peer with this address, or the zero time.
func (o *Overlay) PeeredAt(address string) time.Time {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.peered[address]
}

// syncMesh sets up the mesh once it has peers; o.mu is released meanwhile.
func (o *Overlay) syncMesh() error {
	want := &api.Overlay{MeshAddress: o.want.MeshAddress, MeshKey: o.want.MeshKey, Peers: o.want.Peers}
	if want.MeshAddress == "" {
		return nil // the engine hasn't sent it yet
	}
	// A node without peers needs no mesh. After resync has cleared o.meshed, only o.peered shows that the mesh still
	// has peers to remove.
	if o.meshed == nil && len(want.Peers) == 0 && len(o.peered) == 0 {
		return nil
	}
	if o.meshed != nil && proto.Equal(want, o.meshed) {
		return nil
	}
	o.mu.Unlock()
	err := o.Mesh.Set(want.MeshAddress, want.MeshKey, want.Peers)
	o.mu.Lock()
	if err != nil {
		return err
	}
	peered := map[string]time.Time{}
	for _, p := range want.Peers {
		peered[p.Address] = cmp.Or(o.peered[p.Address], time.Now())
	}
	o.meshed = want
	o.peered = peered
	return nil
}

// join creates a network's device if there are tasks of it both here and elsewhere.
func (o *Overlay) join(n *api.OverlayNetwork) error {
	bridge, err := o.kernel.LinkByName(Bridge(n.Vni))
	local := o.want.HostAddress
	if n.Encrypted {
		local = o.want.MeshAddress
	}
	hasNoBridge := errors.As(err, &netlink.LinkNotFoundError{})
	// A device isn't created before another host has a task, but one that exists stays for as long as its bridge.
	isOnlyLocal := err == nil && len(n.Neighbours) == 0 && o.devices[n.Vni] == nil
	switch {
	case hasNoBridge, isOnlyLocal:
		delete(o.devices, n.Vni)
		return remove(o.kernel, device(n.Vni))
	case err != nil:
		return err
	case local == "":
		return nil // the engine hasn't sent it yet
	}
	source, err := parse(local)
	if err != nil {
		return err
	}
	// This comes before the device opens its port, or anyone could inject frames in between.
	if err := o.Firewall.RestrictPort(EncryptedPort, o.Mesh.Device()); err != nil {
		return err
	}
	vxlan, err := ensure(o.kernel, n, bridge, source)
	if err != nil {
		if _, gone := o.kernel.LinkByName(Bridge(n.Vni)); errors.As(gone, &netlink.LinkNotFoundError{}) {
			delete(o.devices, n.Vni) // the bridge was removed meanwhile, with the last of its tasks
			return remove(o.kernel, device(n.Vni))
		}
		return fmt.Errorf("cannot create a vxlan device: %w", err)
	}
	j := o.devices[n.Vni]
	// A link that was created again, as by a restart of Docker, has a new index and has lost its neighbours.
	if j == nil || j.bridge != bridge.Attrs().Index || j.vxlan != vxlan.Attrs().Index {
		if j, err = readJoined(o.kernel, bridge, vxlan); err != nil {
			return err
		}
		if o.devices == nil {
			o.devices = map[uint32]*joined{}
		}
		o.devices[n.Vni] = j
	}
	return j.setNeighbours(n.Neighbours)
}

// Disconnect removes the devices that connect some bridges to other hosts, and those whose bridge is gone. links are
// all of this host's.
func Disconnect(links []netlink.Link, bridges []string) error {
	var all []error
	for _, l := range links {
		v, ok := l.(*netlink.Vxlan)
		if !ok || v.Name != device(uint32(v.VxlanId)) {
			continue
		}
		if v.MasterIndex == 0 || slices.Contains(bridges, Bridge(uint32(v.VxlanId))) {
			all = append(all, remove(&netlink.Handle{}, v.Name))
		}
	}
	return errors.Join(all...)
}
