package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// resolveAll sets HostState.dialed. An address of several lines is that of a router that forwards their SSH ports.
func (r *run) resolveAll(ctx context.Context) {
	if r.Resolve == nil {
		return
	}
	each(ctx, r.Parallel, r.all, func(s *HostState) { s.dialed = r.Resolve(ctx, s.Destination) })
	lines := map[netip.Addr]int{}
	for _, s := range r.all {
		for _, ip := range s.dialed {
			lines[ip]++
		}
	}
	for _, s := range r.all {
		s.dialed = slices.DeleteFunc(s.dialed, func(ip netip.Addr) bool { return lines[ip] > 1 })
	}
}

// publicAddress returns the public address to give to a host, or nil to leave it as it is. node is the cluster's record
// of the host, or nil. Without public=, it is the address that SSH was sent to. That guess replaces neither what an
// operator has chosen nor, if SSH goes through a VPN, an address on the internet.
func publicAddress(s *HostState, node *api.Node) *api.PublicAddress {
	stored := node.GetPublicAddress()
	if s.Public != nil && !proto.Equal(s.Public, stored) {
		return s.Public
	}
	isStoredByOperator := stored != nil && !stored.Guessed
	if s.Public != nil || isStoredByOperator {
		return nil
	}
	return guessPublicAddress(s, node)
}

// guessPublicAddress picks one of the addresses that this machine has for a host, preferably of IPv4. It returns nil if
// none is better than what the cluster knows.
func guessPublicAddress(s *HostState, node *api.Node) *api.PublicAddress {
	// own is where other nodes reach the host, and current is where operators are sent so far.
	own, _, _ := net.SplitHostPort(node.GetEngineAddress())
	own = cmp.Or(own, s.address())
	current, _ := netip.ParseAddr(cmp.Or(node.GetPublicAddress().GetHost(), own))
	var guess netip.Addr
	for _, ip := range s.dialed {
		if ip == current || ip.String() == own || s.Address == own {
			return nil // this machine reaches the host at an address that the cluster knows
		}
		wouldHideHost := isOnInternet(current) && !isOnInternet(ip)
		if !ip.IsGlobalUnicast() || wouldHideHost {
			continue
		}
		isFirstIPv4 := ip.Is4() && !guess.Is4()
		if !guess.IsValid() || isFirstIPv4 {
			guess = ip
		}
	}
	if !guess.IsValid() {
		return nil
	}
	return &api.PublicAddress{Host: guess.String(), Guessed: true}
}

// sharedSpace is the range of carrier-grade NAT (RFC 6598), which Tailscale uses too.
var sharedSpace = netip.MustParsePrefix("100.64.0.0/10")

func isOnInternet(ip netip.Addr) bool {
	return ip.IsGlobalUnicast() && !ip.IsPrivate() && !sharedSpace.Contains(ip)
}

// publicAddressSet is the command set since which a node has a public address.
const publicAddressSet = 13

func isPublic(op Op) bool { return op.Kind == OpPublic }

// setPublicAddresses executes the plans' OpPublic. It comes after all other steps, as the cluster only stores public
// addresses once all its engines are upgraded. If a guess can't be stored, that is a warning.
func (r *run) setPublicAddresses(ctx context.Context, good []*HostState, plans map[*HostState][]Op) {
	var due []*HostState
	for _, s := range good {
		if r.failed[s.Host] == nil && slices.ContainsFunc(plans[s], isPublic) {
			due = append(due, s)
		}
	}
	if len(due) == 0 {
		return
	}
	nodes, unready := r.nodesOnceUpgraded(ctx)
	var done []string
	for _, s := range due {
		address := publicAddress(s, nodes[s.Facts.nodeID()]) // the plan may have been made without a leader
		if address == nil {
			continue
		}
		h := &hostRun{run: r, HostState: s}
		err := unready
		if err == nil {
			err = h.update(ctx, &api.UpdateNodeRequest{PublicAddress: address})
		}
		switch {
		case err == nil:
			done = append(done, s.Name+" "+address.Text())
		case address.Guessed:
			h.warn(OpPublic, "cannot set its public address to %s: %v", address.Text(), err)
			plans[s] = slices.DeleteFunc(plans[s], isPublic) // so that countChanged doesn't count it
		default:
			err = fmt.Errorf("cannot set its public address: %w", err)
			r.fail(s.Host, err)
			r.say(Event{Host: s.Name, Op: OpPublic, State: EventFailed, Text: err.Error()})
		}
	}
	if len(done) > 0 {
		text := "Public addresses, for contexts and DNS: " + strings.Join(done, ", ") + "."
		r.say(Event{State: EventNote, Text: text})
	}
}

// nodesOnceUpgraded waits until the cluster can store public addresses, and returns its nodes by id.
func (r *run) nodesOnceUpgraded(ctx context.Context) (map[string]*api.Node, error) {
	c, err := r.cluster(ctx, electionTimeout)
	if err != nil {
		return nil, err
	}
	wait, cancel := context.WithTimeout(ctx, electionTimeout)
	defer cancel()
	var lastErr error
	err = poll(wait, func() (bool, error) {
		info, err := c.Info(wait)
		if wait.Err() == nil { // a request that the timeout has cut off says nothing about the cluster
			lastErr = err
		}
		return info.GetCluster().GetVersion() >= publicAddressSet, nil
	})
	if err != nil {
		if lastErr != nil {
			return nil, lastErr
		}
		return nil, errors.New("an engine has an older orch; run `orch upgrade`, and then this again")
	}
	return nodesByID(ctx, c)
}

func nodesByID(ctx context.Context, c Cluster) (map[string]*api.Node, error) {
	all, err := c.Nodes(ctx)
	nodes := map[string]*api.Node{}
	for _, n := range all {
		nodes[n.Id] = n
	}
	return nodes, err
}
