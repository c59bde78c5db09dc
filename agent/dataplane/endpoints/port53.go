package endpoints

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/internal/wake"
)

// No program can listen on port 53 of all addresses while the DNS server has it on the gateways. So when a service
// needs the port, the server moves to a spare one, and the firewall redirects the tasks' queries. It doesn't move back.
// If something else has the spare port, the server stays, and port 53 isn't published.

// Redirector redirects the DNS queries of tasks to api.SpareDNSPort.
type Redirector interface {
	RedirectDNS(gateways []string) error
	RedirectsDNS() bool
	ForgetQueries()
}

// isDNSPort reports whether listening on a port conflicts with the DNS server.
func isDNSPort(hostIP string, port uint32) bool {
	ip, err := netip.ParseAddr(hostIP)
	isOnAllAddresses := err != nil || ip.IsUnspecified() // hostIP is empty by default
	return port == api.DNSPort && isOnAllAddresses
}

func isDNSHostPort(p *api.HostPort) bool { return isDNSPort(p.HostIp, p.Port) }

func isDNSRoute(r *api.Route) bool { return isDNSPort(r.HostIp, r.Port) }

func isSpareRoute(r *api.Route) bool { return r.Port == api.SpareDNSPort }

// gateways returns this host's addresses in all networks.
func (t *table) gateways() (all []string) {
	for _, n := range t.networks {
		all = append(all, api.Gateway(n.Subnet))
	}
	return all
}

// usesSpareDNSPort reports whether the DNS server has left port 53, or has to for a task or for what is published.
func (p *Controller) usesSpareDNSPort(all *api.Published) bool {
	if p.Redirector == nil {
		return false
	}
	return p.Redirector.RedirectsDNS() || p.taskNeedsDNSPort.Load() || slices.ContainsFunc(all.Routes, isDNSRoute)
}

// admitSpareDNSPort adds the redirected queries to the traffic that the host's firewall admits.
func admitSpareDNSPort(in *api.Inbound) {
	for _, n := range in.Networks {
		n.Open = slices.Concat(n.Open, api.SpareDNSPorts())
	}
}

// moveDNS moves the DNS server to the spare port, and sets that in what is about to be published. The server answers
// throughout: it first listens on both ports, and only leaves port 53 once the queries are redirected.
func (p *Controller) moveDNS(all *api.Published, gateways []string) error {
	hasMoved := p.Redirector.RedirectsDNS()
	listenOn := func(ports ...uint32) error {
		step := proto.CloneOf(all)
		step.Routes = slices.DeleteFunc(step.Routes, isDNSRoute)
		step.DnsPorts = ports
		return p.Proxy.Publish(step)
	}
	if !hasMoved {
		if !p.isSparePortFree(all) {
			return fmt.Errorf("orch's DNS server can't leave port 53 for port %d, because a service or another "+
				"program has that: publish that service on another port, or stop the program", api.SpareDNSPort)
		}
		if err := listenOn(api.DNSPort, api.SpareDNSPort); err != nil {
			return err
		}
	}
	// This is repeated for each table, as the gateways change. If only such an update fails, the earlier rules still
	// redirect, so the server has to stay on the spare port.
	err := p.Redirector.RedirectDNS(gateways)
	if p.Redirector.RedirectsDNS() {
		all.DnsPorts = []uint32{api.SpareDNSPort}
	}
	if err != nil {
		return fmt.Errorf("cannot redirect the DNS queries of tasks, which frees port 53: %w", err)
	}
	if !hasMoved {
		err = listenOn(api.SpareDNSPort)
		p.Redirector.ForgetQueries()
	}
	p.isDNSPortFree.Store(err == nil)
	return err
}

// isSparePortFree reports whether neither a service nor another program has the DNS server's spare port.
func (p *Controller) isSparePortFree(all *api.Published) bool {
	if slices.ContainsFunc(all.Routes, isSpareRoute) {
		return false
	}
	if p.isPortFree != nil {
		return p.isPortFree(api.SpareDNSPort)
	}
	return free(api.SpareDNSPort)
}

// withholdDNSPort takes port 53 out of what is about to be published if the DNS server still needs it. why is the
// result of moveDNS.
func (p *Controller) withholdDNSPort(all *api.Published, why error) {
	var closed []*api.ClosedPort
	isStillOnPort53 := len(all.DnsPorts) == 0
	if why != nil && isStillOnPort53 {
		for _, r := range all.Routes {
			if isDNSRoute(r) {
				c := &api.ClosedPort{HostIp: r.HostIp, Port: r.Port, Protocol: r.Protocol, Why: why.Error()}
				closed = append(closed, c)
			}
		}
		all.Routes = slices.DeleteFunc(all.Routes, isDNSRoute)
	}
	p.mu.Lock()
	isSame := slices.EqualFunc(p.withheld, closed, func(a, b *api.ClosedPort) bool { return proto.Equal(a, b) })
	p.withheld = closed
	p.mu.Unlock()
	if !isSame && p.WithheldChanged != nil {
		p.WithheldChanged()
	}
}

// WithheldPorts returns the ports that aren't published because the DNS server can't leave them.
func (p *Controller) WithheldPorts() []*api.ClosedPort {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.withheld
}

// A task waits at most freePortTimeout for port 53, and looks every freePortInterval.
const freePortTimeout, freePortInterval = 5 * time.Second, 10 * time.Millisecond

// FreePorts makes the DNS server leave port 53 if a task is about to listen on it. If that takes too long, the task's
// start fails and is retried.
func (p *Controller) FreePorts(ctx context.Context, ports []*api.HostPort) {
	if p.Redirector == nil || !slices.ContainsFunc(ports, isDNSHostPort) {
		return
	}
	p.taskNeedsDNSPort.Store(true)
	p.dirty.Set()
	ctx, cancel := context.WithTimeout(ctx, freePortTimeout)
	defer cancel()
	for !p.isDNSPortFree.Load() {
		if !wake.Sleep(ctx, freePortInterval) {
			return
		}
	}
}
