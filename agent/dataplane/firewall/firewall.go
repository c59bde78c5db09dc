// Package firewall decides which traffic on orch's devices reaches this host.
//
// Firewall isolates internal networks from this host, and admits frames of encrypted
// networks only from the mesh. Its rules are one nftables table in the host's network
// namespace, which Docker neither reads nor removes. They work beside all other rules, as
// they only drop. The table also marks the replies on transparent connections, and redirects DNS queries while a
// service has port 53. It keeps confined stacks from link-local addresses, too.
//
// A packet has to pass every table, so no rule in that one can override the host's own firewall.
// Admission therefore adds what orch needs to that firewall: to iptables, which ufw uses, and to firewalld.
package firewall

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"orch/agent/dataplane/transparent"
	"orch/engine/api"
)

// Firewall manages a node's table. It is safe for concurrent use.
type Firewall struct {
	Table  string                  // name, unique to this node
	Bridge func(vni uint32) string // returns the name of a network's bridge
	Logger *slog.Logger

	mu       sync.Mutex
	device   string // the only one that datagrams for port may come from
	port     uint16
	networks map[uint32]*api.InternalNetwork // by VNI, as passed to Internal; nil before its first call
	attached map[uint32]*api.InternalNetwork // those that Internal hasn't been called with yet
	limits   map[string]elements             // the sets that confine has filled; nil before its first call
	written  map[string]elements             // the table as it was last written; nil before that, and after a failure
	logged   string                          // the last error logged

	blocked       map[string]elements // the sets that BlockLinkLocal has filled; nil before its first call
	startingTasks map[string]bool     // blocked addresses that BlockLinkLocal hasn't been called with yet

	adopted         bool     // the following fields include what the previous agent process has written
	routesReplies   bool     // see RouteReplies
	hasRoutingRules bool     // the routing rules for the replies have been added
	gateways        elements // see RedirectDNS; nil before its first call
}

// RestrictPort drops datagrams for a UDP port that don't come from a device.
func (f *Firewall) RestrictPort(port uint16, device string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.port == port && f.device == device {
		return nil
	}
	oldDevice, oldPort := f.device, f.port
	f.device, f.port = device, port
	if err := f.sync(); err != nil {
		f.device, f.port = oldDevice, oldPort
		return fmt.Errorf("cannot restrict encrypted networks to the mesh: %w", err)
	}
	return nil
}

// Internal replaces the internal networks. After a failure, Check retries.
func (f *Firewall) Internal(all []*api.InternalNetwork) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.networks = make(map[uint32]*api.InternalNetwork, len(all))
	for _, n := range all {
		f.networks[n.Vni] = n
		delete(f.attached, n.Vni)
	}
	if f.written == nil || !maps.EqualFunc(f.written, f.contents(), equal) {
		f.report(f.sync())
	}
}

// Attach isolates an internal network whose first task here is about to start, which may be
// before Internal is called with it.
func (f *Firewall) Attach(n *api.InternalNetwork) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.networks[n.Vni] == nil {
		if f.attached == nil {
			f.attached = map[uint32]*api.InternalNetwork{}
		}
		f.attached[n.Vni] = n
	}
	return f.sync()
}

const noDevice = ""

// confine drops everything that arrives on a device except for ICMP, replies and these ports. noDevice
// removes that limit.
func (f *Firewall) confine(device string, ports []*api.OpenPort) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.limits = map[string]elements{}
	if device != noDevice {
		f.limits[confined] = elements{key(name(device)): true}
		f.limits[exposed] = elements{}
		for _, p := range ports {
			f.limits[exposed][key(name(device), protocol(p.Udp), port(uint16(p.Port)))] = true
		}
	}
	if f.written != nil && maps.EqualFunc(f.written, f.contents(), equal) {
		return nil
	}
	return f.sync()
}

// isConfining reports whether this agent process, or the previous one, has confined a device.
func (f *Firewall) isConfining() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.limits[confined]) > 0 || len(f.written[confined]) > 0
}

// Check restores the rules if another program has removed them, as a restart of the host's
// own firewall does.
func (f *Firewall) Check() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.contents()) == 0 {
		return
	}
	err := f.sync()
	if f.routesReplies {
		err = errors.Join(err, f.addRoutingRules())
	}
	f.report(err)
}

// report logs an error unless the last one was the same; f.mu is held.
func (f *Firewall) report(err error) {
	text := ""
	if err != nil {
		text = err.Error()
	}
	if text != f.logged && text != "" {
		f.Logger.Error("cannot write the rules that isolate internal networks and serve published ports; retrying",
			"error", err)
	}
	f.logged = text
}

// ResetPorts ends RouteReplies and RedirectDNS.
func (f *Firewall) ResetPorts() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.routesReplies && f.gateways == nil {
		return nil
	}
	return f.resetPorts()
}

func (f *Firewall) resetPorts() error {
	f.adopted = true // or sync would take both settings over from the table again
	f.routesReplies = false
	f.gateways = nil
	return errors.Join(f.sync(), f.removeRoutingRules())
}

// Remove removes the table and the routing rules.
func (f *Firewall) Remove() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.networks = map[uint32]*api.InternalNetwork{}
	f.attached = nil
	f.device = ""
	f.port = 0
	f.limits = map[string]elements{}
	f.blocked = map[string]elements{}
	f.startingTasks = nil
	return f.resetPorts()
}

// isUndecided reports whether this agent process has yet to learn what belongs in a set; f.mu is held. sync keeps the
// elements that it finds in such a set. After a restart, Attach may come before the first endpoint table, and would
// otherwise end the isolation of all other internal networks.
func (f *Firewall) isUndecided(set string) bool {
	if f.networks == nil {
		return true // no endpoint table has arrived
	}
	if set == blockedBridges || set == blockedTasks {
		return f.blocked == nil
	}
	isLimit := set == confined || set == exposed
	return isLimit && f.limits == nil
}

// sync writes the table unless it is up to date; f.mu is held.
func (f *Firewall) sync() error {
	there, err := read(f.Table) // a table that can't be read is rewritten
	if err == nil && !f.adopted {
		f.adopt(there)
	}
	want := f.contents()
	for set, keys := range there { // keep what the previous agent process wrote until this one knows better
		if f.isUndecided(set) {
			if want[set] == nil {
				want[set] = elements{}
			}
			maps.Copy(want[set], keys)
		}
	}
	f.written = want
	if err == nil && maps.EqualFunc(there, want, equal) {
		return nil
	}
	if err := write(f.Table, want); err != nil {
		f.written = nil
		return fmt.Errorf("cannot write the host's nftables table %s: %w", f.Table, err)
	}
	// NAT is decided by a flow's first packet. A resolver that sent a query while its gateway wasn't redirected, as
	// after another program removed the table, would go on bypassing the rule.
	if !equal(there[redirected], want[redirected]) {
		f.forgetQueries()
	}
	return nil
}

// adopt continues to route replies and to redirect DNS if the table of the previous agent process does. The proxy has
// outlived that process, and still relies on both; f.mu is held.
func (f *Firewall) adopt(there map[string]elements) {
	f.adopted = true
	f.routesReplies = f.routesReplies || len(there[marked]) > 0
	if f.gateways == nil {
		f.gateways = maps.Clone(there[redirected])
	}
}

// dnsPorts are the ports of the DNS server, which is open to the tasks of every network.
var dnsPorts = []*api.OpenPort{{Port: api.DNSPort}, {Port: api.DNSPort, Udp: true}}

// contents returns the elements of the table's sets by set name; empty if no table is
// needed.
func (f *Firewall) contents() map[string]elements {
	all := map[string]elements{}
	for set, keys := range f.limits {
		all[set] = maps.Clone(keys)
	}
	for set, keys := range f.blocked {
		all[set] = maps.Clone(keys)
	}
	for ip := range f.startingTasks {
		addElement(all, blockedTasks, key(address(ip)))
	}
	if f.routesReplies {
		all[marked] = elements{key(binary.NativeEndian.AppendUint32(nil, transparent.Mark)): true}
	}
	dns := dnsPorts
	if len(f.gateways) > 0 {
		all[redirected] = maps.Clone(f.gateways)
		dns = slices.Concat(dnsPorts, api.SpareDNSPorts())
	}
	if f.port > 0 {
		all[guarded] = elements{key(port(f.port)): true}
		all[admitted] = elements{key(name(f.device), port(f.port)): true}
	}
	for _, networks := range []map[uint32]*api.InternalNetwork{f.networks, f.attached} {
		for vni, n := range networks {
			if all[internal] == nil {
				all[internal] = elements{}
				all[within] = elements{}
				all[open] = elements{}
			}
			bridge := name(f.Bridge(vni))
			all[internal][key(bridge)] = true
			all[within][key(bridge, bridge)] = true
			for _, p := range slices.Concat(dns, n.Open) {
				all[open][key(bridge, address(n.Gateway), protocol(p.Udp), port(uint16(p.Port)))] = true
			}
		}
	}
	return all
}
