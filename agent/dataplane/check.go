package dataplane

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"orch/agent/dataplane/transparent"
	"orch/engine/api"
)

const (
	// checkTimeout is how long a peer has to answer.
	checkTimeout = 2 * time.Second
	// maxClockSkew is how far two clocks may differ: certificates and deadlines depend on them.
	maxClockSkew = 2 * time.Second
)

// report records the result of one check. peer is the name of the other node, or "" for a check of this one. good is
// the text of the finding if err is nil.
type report func(peer, what string, err error, good string)

// note is something that a check has found, and that is only a fault if no operator has meant it. The check passes.
type note string

func (n note) Error() string { return string(n) }

// Check checks the data plane of this node and its connections to all others. Each
// finding that isn't ok names the next step.
func (p *Plane) Check(ctx context.Context, q *api.CheckQuery) []*api.Finding {
	var mu sync.Mutex
	var all []*api.Finding
	failed := map[*api.Finding]error{}
	var trips roundTrips
	found := func(peer, what string, err error, good string) {
		f := &api.Finding{Node: p.cfg.Name, Peer: peer, What: what, Ok: err == nil, Text: good}
		if n, isNote := errors.AsType[note](err); isNote {
			f.Ok = true
			f.Note = true
			f.Text = string(n)
		}
		if cut, isCut := errors.AsType[cutOff](err); isCut {
			f.Services = cut.services
		}
		if peer != "" && isMissingReply(err) {
			p.measureRoundTrip(ctx, &trips, peer)
		}
		mu.Lock()
		defer mu.Unlock()
		if !f.Ok {
			failed[f] = err
		}
		all = append(all, f)
	}
	found("", "clock", checkClock(q.Now.AsTime()), "within "+maxClockSkew.String()+" of the leader's")
	connecting := p.connecting() // first, because a handshake may complete just after a probe has failed
	var broken brokenPaths
	if p.networks != nil {
		broken = p.checkLinks(ctx, found)
	}
	var work sync.WaitGroup
	var refused []string
	work.Go(func() { refused = p.checkProxy(ctx, broken, found) })
	if p.networks == nil {
		found("", "networks", fmt.Errorf("cross-host networks are unavailable: %w", p.networksErr), "")
	} else {
		work.Go(func() { p.checkTasks(ctx, broken, found) })
		work.Go(func() { p.checkDuplicates(found) })
		work.Go(func() { p.checkOutside(ctx, broken, found) })
		for what, text := range p.networks.errors() {
			found("", "networks", fmt.Errorf("%s: %s", what, text), "")
		}
	}
	for _, peer := range p.Nodes() {
		if peer.Id == p.cfg.NodeID {
			if peer.Relays && peer.Behind != "" {
				found("", "nat", fmt.Errorf("it is labelled mesh-relay, but behind NAT itself (%s): "+
					"label a node that isn't behind NAT instead", peer.Behind), "")
			}
			continue
		}
		if p.networks != nil && p.networks.mesh != nil && peer.MeshKey != "" {
			work.Go(func() { p.checkMesh(ctx, peer, found) })
		}
	}
	work.Wait()
	known := peerStates{refused: refused, connecting: connecting, delays: trips.long()}
	for peer, roundTrip := range known.delays {
		all = append(all, delayFinding(p.cfg.Name, peer, roundTrip))
	}
	all = append(all, p.explainFailures(ctx, failed, known)...)
	slices.SortStableFunc(all, func(a, b *api.Finding) int {
		return cmp.Or(cmp.Compare(a.Peer, b.Peer), cmp.Compare(a.What, b.What))
	})
	return all
}

func checkClock(leaderTime time.Time) error {
	ahead := time.Since(leaderTime)
	if ahead.Abs() <= maxClockSkew {
		return nil
	}
	return fmt.Errorf("its clock is %s off the leader's: "+
		"run a time service (chrony, systemd-timesyncd) on both", ahead.Round(time.Millisecond))
}

// peerStates is what a check has learned about other nodes besides its findings.
type peerStates struct {
	refused    []string                 // the ids of those that refuse this node, or that it refuses
	connecting map[string]bool          // by id: the mesh has only just got it
	delays     map[string]time.Duration // by name: the round trips that are long
}

// explainFailures sets the texts of the failed findings, and returns further ones if this host's firewall may be the
// cause. It runs after all checks, because one may explain another.
func (p *Plane) explainFailures(
	ctx context.Context, failed map[*api.Finding]error, known peerStates,
) (causes []*api.Finding) {
	peers := map[string]*api.EndpointNode{}
	for _, n := range p.Nodes() {
		peers[n.Name] = n
	}
	lacksDescriptors := slices.Contains(slices.Collect(maps.Values(failed)), errNoDescriptors)
	suspectsFirewall := false
	for f, err := range failed {
		peer := peers[f.Peer]
		c := circumstances{
			self: p.currentAddress(), peer: peer, refused: slices.Contains(known.refused, peer.GetId()),
			disruption: p.recentDisruption(), connecting: known.connecting[peer.GetId()],
			isDelayed: known.delays[f.Peer] > 0, lacksDescriptors: lacksDescriptors && f.What == api.CheckDNS,
		}
		f.Text = c.explain(err)
		isTaskTraffic := f.What == api.CheckDNS || f.What == api.CheckOverlay
		isPeerSlowOrSilent := peer.GetSuspect() || c.isDelayed
		hasKnownCause := c.transient() != "" || isPeerSlowOrSilent || c.lacksDescriptors
		// Only these checks test traffic on orch's own devices, which is all that Admission.Explain knows about. They
		// only run with p.networks, so that isn't nil below.
		if isTaskTraffic && !hasKnownCause {
			suspectsFirewall = true
		}
	}
	if !suspectsFirewall {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	for _, cause := range p.networks.admission.Explain(ctx) {
		causes = append(causes, &api.Finding{Node: p.cfg.Name, What: api.CheckFirewall, Text: cause.Error()})
	}
	return causes
}

// checkProxy asks the proxy process for its state, and whether it reaches the relays of the other nodes. It returns
// the ids of those that refuse this node, or that it refuses.
func (p *Plane) checkProxy(ctx context.Context, broken brokenPaths, found report) (refused []string) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	var ids []string
	for _, peer := range p.Nodes() {
		if peer.Id != p.cfg.NodeID && peer.Relay != "" {
			ids = append(ids, peer.Id)
		}
	}
	seen, err := p.proxy.Inspect(ctx, ids)
	if err != nil {
		found("", "ports", fmt.Errorf("the proxy process (orch-proxy) doesn't respond: %w", err), "")
		return nil
	}
	p.checkPorts(ctx, found)
	if p.networks != nil && !broken.hasBridgeFault() {
		found("", "names", namesFailure(seen.NamesError), fmt.Sprintf("answering on %d networks", seen.Networks))
	}
	if len(seen.SilentResolvers) > 0 {
		found("", api.CheckResolvers, fmt.Errorf("tasks can't resolve names outside the cluster, because the host's "+
			"DNS servers (%s) have stopped answering: check them, the path to them, and /etc/resolv.conf on this node",
			strings.Join(seen.SilentResolvers, ", ")), "")
	}
	if seen.ForwardError != "" {
		found("", "nat", errors.New(seen.ForwardError), "")
	}
	for _, peer := range p.Nodes() {
		if peer.Id != p.cfg.NodeID {
			p.reportRelay(peer, seen.Unreached[peer.Id], found)
		}
	}
	return seen.Refused
}

// checkPorts reports the published ports that don't work, and the tasks that can't see their clients' addresses.
func (p *Plane) checkPorts(ctx context.Context, found report) {
	closed := p.proxy.ClosedPorts()
	for _, port := range closed {
		found("", "ports", fmt.Errorf("%s is closed: %s: stop the program that uses the port, or publish another",
			api.PortText(port), port.Why), "")
	}
	isReached := p.checkClientPaths(ctx, closed, found)
	unrouted, err := p.Ports()
	if err != nil {
		found("", "ports", err, "")
	} else if len(closed) == 0 && isReached {
		found("", "ports", nil, "listening on all published ports")
	}
	for _, id := range unrouted {
		found("", "ports", nil, fmt.Sprintf("%s sees its clients as %s: its default route doesn't lead through this "+
			"host, or it is on a LAN", id, transparent.StandIn))
	}
}

// reportRelay reports whether the proxy reaches the relay of another node. why is its error, or "".
func (p *Plane) reportRelay(peer *api.EndpointNode, why string, found report) {
	var err error
	path, separated := p.Path(peer.Id)
	switch {
	case peer.Relay == "" || p.cfg.Peers == nil:
		err = errors.New("its address is unknown: the node doesn't advertise one")
	case path.Blocked != "":
		err = errors.New(path.Blocked)
	case why != "" && path.Relay != peer.Relay:
		err = silence{why,
			fmt.Sprintf("it is behind NAT (%s) and reached through the mesh, at %s", peer.Behind, path.Relay)}
	case why != "":
		err = relaySilence(why, peer.Relay)
	}
	for _, n := range separated {
		found(peer.Name, "network", fmt.Errorf(
			"%s isn't encrypted and can't cross the NAT between the nodes: remove encrypted = False", n), "")
	}
	found(peer.Name, "relay", err, "reachable at "+path.Relay)
}
