package dataplane

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"orch/agent/dataplane/dns"
	"orch/agent/dataplane/endpoints"
	"orch/agent/dataplane/firewall"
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
	largest       int                 // size of the largest frame that reaches largestTo; 0: unknown
	loss          loss                // of smaller frames to largestTo
	largestTo     string              // id of a node that only small frames reach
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
		if err == nil {
			r.measureLargest(ctx)
		}
		return err
	})
	work.Wait()
	return r
}

// measureLargest finds the size of the frames that reach one of the nodes that only small ones have reached. It runs in
// the task's namespace. A path that is too narrow takes most of a second to measure, so it ends at the first one.
func (r *probed) measureLargest(ctx context.Context) {
	for _, node := range slices.Sorted(maps.Keys(r.missedByLarge)) {
		if r.missedBySmall[node] != nil {
			continue
		}
		largest, smaller := largestPacket(ctx, r.missedByLarge[node][0], int(r.Network.Mtu))
		if largest == int(r.Network.Mtu) {
			delete(r.missedByLarge, node) // the path was down for the large frames, and has come back
			continue
		}
		r.largest = largest
		r.loss = smaller
		r.largestTo = node
		return
	}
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
			return silence{err.Error(), unknownCause + fmt.Sprintf("on this node, see where the queries to %s end "+
				"with `tcpdump -ni %s port 53`, and look for rules in `nft list ruleset` and `iptables-save`",
				gateway, overlay.Bridge(p.Network.Vni))}
		}
		// A task that asks for its own service may get its own address; see preferSelf in package dns.
		if !slices.Contains(addresses, p.Virtual) && !slices.Contains(addresses, p.Address) {
			return fmt.Errorf("got %q instead of %s: %ssee whether another DNS server answers on %s",
				addresses, p.Virtual, unknownCause, gateway)
		}
	}
	return nil
}

// checkTasks tests each network on the path that the traffic of tasks takes.
func (p *Plane) checkTasks(ctx context.Context, broken brokenPaths, found report) {
	probes := slices.DeleteFunc(p.Probes(), broken.affects)
	results := make([]probed, len(probes))
	var work sync.WaitGroup
	for i, one := range probes {
		work.Go(func() { results[i] = probe(ctx, one) })
	}
	work.Wait()
	results = stillValid(results, p.Probes())
	p.explainDroppedQueries(ctx, results)
	reportProbes(results, p.Nodes(), found)
}

// explainDroppedQueries replaces the error of each unanswered query that an iptables rule is certain to drop.
func (p *Plane) explainDroppedQueries(ctx context.Context, results []probed) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	for i, r := range results {
		s, isSilence := errors.AsType[silence](r.resolveErr)
		if !isSilence {
			continue
		}
		query := packetOf(r.Probe, "", netip.Addr{})
		query.To, _ = netip.ParseAddr(api.Gateway(r.Network.Subnet)) // the engine has assigned the subnet
		query.IsForHost = true
		query.Port = api.DNSPort
		if p.networks.firewall.RedirectsDNS() {
			query.Port = api.SpareDNSPort
		}
		if drop := p.findDroppedQuery(ctx, query); drop.IsCertain {
			results[i].resolveErr = fmt.Errorf("%s: the iptables rule `%s` drops its queries: delete it, or accept "+
				"packets from orb+ before it", s.seen, drop.Rule)
		}
	}
}

// findDroppedQuery returns what drops a query over UDP, or else over TCP.
func (p *Plane) findDroppedQuery(ctx context.Context, query firewall.Packet) firewall.Drop {
	rules := p.networks.admission.ReadFilter(ctx)
	query.IsUDP = true
	if drop := rules.FindDrop(query); drop.IsCertain {
		return drop
	}
	query.IsUDP = false
	return rules.FindDrop(query)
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
	case r.largestTo == peer.Id && r.loss.isHeavy():
		return lossError(r.loss, peer)
	case r.missedBySmall[peer.Id] == nil:
		return partialLoss{fmt.Sprintf("on %s, small frames reach %s, but frames of %d bytes don't", n.Id, to, n.Mtu),
			r.mtuAdvice(peer)}
	}
	seen := fmt.Sprintf("on %s, task %s gets no reply from %s", n.Id, r.Task, to)
	bridge := overlay.Bridge(n.Vni)
	// The fault may be on the other node, where only its own checks can see it.
	advice := unknownCause + "first fix what `orch network check --from " + peer.Name + "` finds on that node; " +
		"otherwise check that "
	if n.Encrypted {
		return silence{seen, advice + fmt.Sprintf("the mesh works, and that both nodes' firewalls admit UDP %d on "+
			"orchw* and forward within %s", overlay.EncryptedPort, bridge)}
	}
	return silence{seen, advice + fmt.Sprintf("firewalls allow UDP %d in both directions between this node and %s, "+
		"and forwarding within %s", overlay.PlainPort, peer.Address, bridge)}
}

func (r probed) mtuAdvice(peer *api.EndpointNode) string {
	overhead := vxlanOverhead
	if r.Network.Encrypted {
		overhead += meshOverhead
	}
	if r.largestTo != peer.Id {
		return mtuAdvice(0, overhead)
	}
	return mtuAdvice(r.largest, overhead)
}
