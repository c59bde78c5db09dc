package dataplane

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"orch/agent/dataplane/dns"
	"orch/agent/dataplane/endpoints"
	"orch/agent/dataplane/overlay"
	"orch/agent/dataplane/sockets"
	"orch/engine/api"
	"orch/internal/prose"
)

// resolveTimeout is longer than the DNS server holds the queries of a task that has just started.
const resolveTimeout = 3 * time.Second

// probed is what a task saw of its network.
type probed struct {
	endpoints.Probe
	resolveErr    error               // why the name didn't resolve
	sendErr       error               // why no frames could be sent
	missedByLarge map[string][]string // the targets that frames of the network's MTU didn't reach
	missedBySmall map[string][]string // those of them that small frames didn't reach either
}

// probe resolves a name and sends frames to other nodes, both from the network namespace of a task.
func probe(ctx context.Context, p endpoints.Probe) probed {
	r := probed{Probe: p}
	var work sync.WaitGroup
	work.Go(func() { r.resolveErr = sockets.InNamespace(p.Namespace, func() error { return resolve(ctx, p) }) })
	r.sendErr = sockets.InNamespace(p.Namespace, func() (err error) {
		send := func(targets map[string][]string, size int) (map[string][]string, error) {
			ctx, cancel := context.WithTimeout(ctx, checkTimeout)
			defer cancel()
			return unreached(ctx, targets, size)
		}
		r.missedByLarge, err = send(p.Targets, int(p.Network.Mtu))
		if err == nil {
			r.missedBySmall, err = send(r.missedByLarge, smallestPacket)
		}
		return err
	})
	work.Wait()
	return r
}

// resolve looks up the probe's name over UDP and TCP.
func resolve(ctx context.Context, p endpoints.Probe) error {
	if p.Name == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	gateway := api.Gateway(p.Network.Subnet)
	for _, transport := range []string{"udp4", "tcp4"} {
		addresses, err := dns.Resolve(ctx, transport, gateway, p.Name)
		if err != nil {
			return silence{err.Error(), fmt.Sprintf("this node's firewall must admit UDP and TCP to %s:53 on %s",
				gateway, overlay.Bridge(p.Network.Vni))}
		}
		// A task that asks for its own service may get its own address; see preferSelf in package dns.
		if !slices.Contains(addresses, p.Virtual) && !slices.Contains(addresses, p.Address) {
			return fmt.Errorf("got %q instead of %s: stop any other DNS server that answers on %s",
				addresses, p.Virtual, gateway)
		}
	}
	return nil
}

// checkTasks tests each network on the path that the traffic of tasks takes.
func (p *Plane) checkTasks(ctx context.Context, found report) {
	probes := p.Probes()
	results := make([]probed, len(probes))
	var work sync.WaitGroup
	for i, one := range probes {
		work.Go(func() { results[i] = probe(ctx, one) })
	}
	work.Wait()
	reportProbes(stillValid(results, p.Probes()), p.Nodes(), found)
}

// stillValid removes what a change during the check may have caused: results of tasks that have ended, for names that
// are gone, and for nodes whose probed tasks have all left the rotation.
func stillValid(results []probed, now []endpoints.Probe) (valid []probed) {
	for _, r := range results {
		i := slices.IndexFunc(now, func(p endpoints.Probe) bool { return p.Network.Id == r.Network.Id })
		if i < 0 || errors.Is(r.sendErr, os.ErrNotExist) || errors.Is(r.resolveErr, os.ErrNotExist) {
			continue // the task has ended
		}
		hasFailed := r.resolveErr != nil || r.sendErr != nil || len(r.missedByLarge) > 0
		if hasFailed && now[i].Task != r.Task {
			continue // the task that sent the probes may have been stopping
		}
		if now[i].Virtual != r.Virtual {
			r.Name = "" // its service may have been removed
			r.resolveErr = nil
		}
		for node, addresses := range r.missedByLarge {
			isTarget := func(a string) bool { return slices.Contains(now[i].Targets[node], a) }
			if !slices.ContainsFunc(addresses, isTarget) {
				delete(r.Targets, node)
			}
		}
		valid = append(valid, r)
	}
	return valid
}

// reportProbes reports each failure. If there is none, it reports one finding for names, and one for each peer.
func reportProbes(results []probed, nodes []*api.EndpointNode, found report) {
	var resolved []string
	for _, r := range results {
		if r.resolveErr != nil {
			found("", api.CheckDNS, fmt.Errorf("task %s cannot resolve %s: %w", r.Task, r.Name, r.resolveErr), "")
		} else if r.Name != "" {
			resolved = append(resolved, r.Network.Id)
		}
		if r.sendErr != nil {
			found("", api.CheckOverlay, fmt.Errorf("cannot send frames from task %s: %w", r.Task, r.sendErr), "")
		}
	}
	if len(resolved) > 0 {
		found("", api.CheckDNS, nil, "tasks resolve names on "+prose.First(3, resolved))
	}
	for _, peer := range nodes {
		var reached []string
		for _, r := range results {
			if r.sendErr != nil || r.Targets[peer.Id] == nil {
				continue
			}
			if err := r.failure(peer); err != nil {
				found(peer.Name, api.CheckOverlay, err, "")
			} else {
				reached = append(reached, fmt.Sprintf("%s (%d bytes)", r.Network.Id, r.Network.Mtu))
			}
		}
		if len(reached) > 0 {
			found(peer.Name, api.CheckOverlay, nil, "frames reach its tasks on "+prose.First(3, reached))
		}
	}
}

// failure returns why frames didn't reach the tasks of a peer, or nil.
func (r probed) failure(peer *api.EndpointNode) error {
	n := r.Network
	to := strings.Join(r.Targets[peer.Id], ", ")
	switch {
	case r.missedByLarge[peer.Id] == nil:
		return nil
	case r.missedBySmall[peer.Id] == nil:
		return oversize{fmt.Sprintf("on %s, small frames reach %s, but frames of %d bytes don't", n.Id, to, n.Mtu),
			"a link between the nodes has a smaller MTU; set that MTU on the hosts' links, then remove the stack " +
				"and run it again"}
	}
	seen := fmt.Sprintf("on %s, task %s gets no reply from %s", n.Id, r.Task, to)
	bridge := overlay.Bridge(n.Vni)
	if n.Encrypted {
		return silence{seen, fmt.Sprintf("the mesh must work, and both nodes' firewalls must admit UDP %d on orchw* "+
			"and forward within %s", overlay.EncryptedPort, bridge)}
	}
	return silence{seen, fmt.Sprintf("allow UDP %d in both directions between this node and %s, and forwarding "+
		"within %s", overlay.PlainPort, peer.Address, bridge)}
}
