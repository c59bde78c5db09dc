package dataplane

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"orch/agent/dataplane/endpoints"
	"orch/agent/dataplane/sockets"
	"orch/engine/api"
	"orch/internal/prose"
)

// A task's path to the outside is tried with a TCP connection to a witness: the relay of another node, to which this
// host has just connected itself. Firewalls between the nodes admit that port already, and see the host's address in
// both connections. So if only the task's fails, the fault is on this host.

const (
	// maxWitnesses is how many nodes are tried as a witness, and witnessTimeout how long each has to accept.
	maxWitnesses   = 2
	witnessTimeout = time.Second
)

// witness is another node that accepts this host's connections.
type witness struct {
	name    string
	address netip.AddrPort
}

// attempt is a task's connection to the witness.
type attempt struct {
	endpoints.Probe
	err error
}

// errOtherGateway means that a task's traffic doesn't leave through the network that is being tested.
var errOtherGateway = errors.New("the task has another gateway")

// checkOutside tests whether tasks reach what lies beyond this node.
func (p *Plane) checkOutside(ctx context.Context, broken brokenPaths, found report) {
	probes := slices.DeleteFunc(p.Probes(), func(one endpoints.Probe) bool { return one.Network.Internal })
	probes = slices.DeleteFunc(probes, broken.affects)
	if !p.checkDockerNAT(ctx, probes, found) || len(probes) == 0 {
		return
	}
	w, exists := p.findWitness(ctx)
	if !exists {
		if p.checkOutsideSettings(ctx, probes, found) {
			found("", api.CheckOutside, nil, "not tried, because there is no other node to connect to; "+
				"this host is set up to forward the traffic of tasks")
		}
		return
	}
	// Nodes often reach each other over a private network, which says nothing about the device for the internet.
	exit := deviceTo(anywhere)
	hasOtherExit := exit != "" && exit != deviceTo(w.address.Addr())
	if hasOtherExit && !p.checkOutsideSettings(ctx, probes, found) {
		return
	}
	p.tryWitness(ctx, probes, w, found)
}

// tryWitness connects to a witness from a task on each network.
func (p *Plane) tryWitness(ctx context.Context, probes []endpoints.Probe, w witness, found report) {
	attempts := make([]attempt, len(probes))
	var work sync.WaitGroup
	for i, one := range probes {
		work.Go(func() { attempts[i] = attempt{one, connectFromTask(ctx, one, w.address)} })
	}
	work.Wait()
	reached, failed := sortAttempts(attempts, p.Probes())
	if len(reached) > 0 {
		found("", api.CheckOutside, nil, "tasks on "+prose.First(3, reached)+" reach the host of "+w.name)
	}
	if len(failed) == 0 {
		return
	}
	if _, err := connect(ctx, w.address.String(), witnessTimeout); err != nil {
		return // the witness has just gone, which the check of its relay reports
	}
	p.reportBlocked(ctx, failed, w, found)
}

// sortAttempts returns the ids of the networks whose task has connected, and the attempts that have failed. It leaves
// out those that say nothing about their network. now has the probes at the end of the check.
func sortAttempts(all []attempt, now []endpoints.Probe) (reached []string, failed []attempt) {
	for _, a := range all {
		isSameTask := func(p endpoints.Probe) bool { return p.Task == a.Task }
		hasEnded := errors.Is(a.err, os.ErrNotExist) || !slices.ContainsFunc(now, isSameTask)
		if a.err == nil {
			reached = append(reached, a.Network.Id)
		} else if !hasEnded && !errors.Is(a.err, errOtherGateway) {
			failed = append(failed, a)
		}
	}
	return reached, failed
}

// reportBlocked reports the failed attempts as one finding. The first is explained, as they mostly share their cause.
func (p *Plane) reportBlocked(ctx context.Context, failed []attempt, w witness, found report) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	var networks []string
	for _, a := range failed {
		networks = append(networks, a.Network.Id)
	}
	path := p.inspectPath(ctx, failed[0].Probe, w.address.Addr())
	if why := path.whyInconclusive(); why != "" {
		found("", api.CheckOutside, nil, "not tried, because "+why)
		return
	}
	seen := fmt.Sprintf("tasks on %s can't connect to %s at %s (%s), although this host can",
		prose.First(3, networks), w.name, w.address, dialFailure(failed[0].err))
	found("", api.CheckOutside, path.explain(seen), "")
}

// dialFailure returns why a connection has failed, without its addresses.
func dialFailure(err error) string {
	if dial, isDial := errors.AsType[*net.OpError](err); isDial && dial.Timeout() {
		return "no response"
	}
	if call, isCall := errors.AsType[*os.SyscallError](err); isCall {
		return call.Err.Error()
	}
	return err.Error()
}

// findWitness returns another node that this host connects to directly, over IPv4 like its tasks.
func (p *Plane) findWitness(ctx context.Context) (w witness, exists bool) {
	tried := 0
	for _, peer := range p.nodesAfterSelf() {
		path, _ := p.Path(peer.Id)
		// The address of a node behind another NAT may belong to a stranger in this host's network.
		isDirect := peer.Relay != "" && path.Relay == peer.Relay && path.Blocked == ""
		if !isDirect || peer.Suspect {
			continue
		}
		address, err := connect(ctx, peer.Relay, witnessTimeout)
		if err == nil && !isOwnAddress(address.Addr()) { // several nodes may share a host
			return witness{peer.Name, address}, true
		}
		tried++
		if tried == maxWitnesses {
			break
		}
	}
	return witness{}, false
}

// nodesAfterSelf returns the other nodes, starting with the one that follows this node. So each has its own witness.
func (p *Plane) nodesAfterSelf() []*api.EndpointNode {
	all := p.Nodes()
	i := slices.IndexFunc(all, func(n *api.EndpointNode) bool { return n.Id == p.cfg.NodeID })
	if i < 0 {
		return nil
	}
	return slices.Concat(all[i+1:], all[:i])
}

// connectFromTask opens and closes a connection in the network namespace of a task.
func connectFromTask(ctx context.Context, p endpoints.Probe, to netip.AddrPort) error {
	return sockets.InNamespace(p.Namespace, func() error {
		// The task may be on several networks or on a LAN, or send everything through a VPN.
		if route, err := routeTo(to.Addr()); err == nil && route.Gw.String() != api.Gateway(p.Network.Subnet) {
			return errOtherGateway
		}
		_, err := connect(ctx, to.String(), checkTimeout)
		return err
	})
}

// connect opens and closes a TCP connection, and returns the address that has accepted it.
func connect(ctx context.Context, to string, timeout time.Duration) (netip.AddrPort, error) {
	dialer := net.Dialer{Timeout: timeout}
	c, err := dialer.DialContext(ctx, "tcp4", to)
	if err != nil {
		return netip.AddrPort{}, err
	}
	defer c.Close()
	return netip.ParseAddrPort(c.RemoteAddr().String())
}
