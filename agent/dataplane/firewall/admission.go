package firewall

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/internal/wake"
)

// changeTimeout is how long iptables and firewalld each have for a change.
const changeTimeout = 10 * time.Second

// Admission makes the host's own firewall admit orch's traffic on orch's devices. It never opens a port on another
// device, and changes nothing that survives a reboot. It is safe for concurrent use.
type Admission struct {
	Firewall  *Firewall // limits the devices that firewalld trusts
	Mesh      string    // name of the mesh's device
	VXLANPort uint16    // of encrypted networks, inside the mesh
	Logger    *slog.Logger

	stale wake.Signal // another program may have removed rules

	listings sync.Map // the listing that was read last, by listingKey

	mu     sync.Mutex   // never held while waiting for a firewall
	want   *api.Inbound // nil before the first Admit: the rules of the previous agent process stay
	failed error        // of the last attempt

	changing  sync.Mutex
	iptables  iptables
	firewalld firewalld
}

// Admit replaces the traffic to admit, and returns once the firewall was changed. After a failure, Check retries.
func (a *Admission) Admit(want *api.Inbound) {
	a.mu.Lock()
	same := a.want != nil && proto.Equal(a.want, want)
	a.want = want
	a.mu.Unlock()
	if !same {
		a.report(a.sync())
	}
}

// Check makes Run restore rules that another program has removed. While no firewall changes, that starts no program
// and sends firewalld nothing.
func (a *Admission) Check() { a.stale.Set() }

// Run restores rules after Check and when firewalld starts or reloads, until ctx ends. The rules stay.
func (a *Admission) Run(ctx context.Context) {
	a.stale.Each(ctx, func() { a.report(a.sync()) })
	a.changing.Lock()
	defer a.changing.Unlock()
	a.firewalld.close()
}

// Remove removes all rules, also those that another process added for some bridges. Run must have returned.
func (a *Admission) Remove(bridges ...string) error {
	a.changing.Lock()
	// firewalld.trust leaves an existing bridge in the zone unless it has added that itself, as the bridge may be
	// another cluster's. So these are recorded as its own.
	for _, b := range bridges {
		a.firewalld.bound = append(a.firewalld.bound, binding(b))
	}
	a.changing.Unlock()
	a.mu.Lock()
	a.want = &api.Inbound{}
	a.mu.Unlock()
	err := a.sync()
	a.changing.Lock()
	defer a.changing.Unlock()
	a.firewalld.close()
	return err
}

// sync changes the firewalls that differ from what is wanted.
func (a *Admission) sync() error {
	a.changing.Lock()
	defer a.changing.Unlock()
	a.mu.Lock()
	want := a.want
	a.mu.Unlock()
	if want == nil {
		return nil
	}
	return errors.Join(a.iptables.sync(a.chains(want)), a.syncFirewalld(want))
}

// syncFirewalld puts the mesh and the bridges of internal networks into firewalld's trusted zone, and limits them in
// orch's own table first. Docker adds the other bridges to a zone of its own, and newer versions all of them.
func (a *Admission) syncFirewalld(want *api.Inbound) error {
	ctx, cancel := context.WithTimeout(context.Background(), changeTimeout)
	defer cancel()
	running, err := a.firewalld.isRunning(ctx, a.stale.Set)
	if err != nil {
		return err
	}
	if !running {
		// A firewalld that was killed leaves its rules behind, which still trust the mesh. Without orch's limits, other
		// nodes would then reach every port of this host through it.
		if want.Meshed && a.Firewall.isConfining() {
			return a.Firewall.confine(a.Mesh, a.meshPorts(want))
		}
		return a.Firewall.confine(noDevice, nil)
	}
	var devices []string
	for _, n := range want.Networks {
		if n.Internal {
			devices = append(devices, a.Firewall.Bridge(n.Vni))
		}
	}
	if !want.Meshed {
		if err := a.firewalld.trust(ctx, devices, a.Mesh); err != nil {
			return err // the mesh may still be trusted, so its limits stay
		}
		return a.Firewall.confine(noDevice, nil)
	}
	if err := a.Firewall.confine(a.Mesh, a.meshPorts(want)); err != nil {
		// Without orch's own limits, a trusted device would reach every port of the host. So none is trusted.
		return errors.Join(err, a.firewalld.trust(ctx, nil, a.Mesh))
	}
	return a.firewalld.trust(ctx, append(devices, a.Mesh), a.Mesh)
}

// meshPorts returns the ports that other nodes reach through the mesh.
func (a *Admission) meshPorts(want *api.Inbound) []*api.OpenPort {
	ports := []*api.OpenPort{{Udp: true, Port: uint32(a.VXLANPort)}}
	if want.RelayPort > 0 {
		ports = append(ports, &api.OpenPort{Port: want.RelayPort})
	}
	return ports
}

// gatewayPorts returns the ports of this host that the tasks of a network reach.
func gatewayPorts(n *api.InboundNetwork) []*api.OpenPort { return slices.Concat(dnsPorts, n.Open) }

// report keeps the result of an attempt, and logs an error unless the last one was the same.
func (a *Admission) report(err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err != nil && (a.failed == nil || a.failed.Error() != err.Error()) {
		a.Logger.Warn("cannot admit the traffic of tasks in this host's firewall; retrying", "error", err)
	}
	a.failed = err
}
