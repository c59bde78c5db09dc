package dataplane

import (
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"orch/agent/dataplane/nat"
	"orch/internal/wake"
)

// lookupTimeout is how long looking up this host's own name may take.
const lookupTimeout = time.Second

// lookupRetryDelay is the time after which a failed lookup of that name is repeated.
const lookupRetryDelay = 30 * time.Second

// lookupHost is replaced by tests.
var lookupHost = net.DefaultResolver.LookupHost

// resolvedName is a host name with its addresses.
type resolvedName struct {
	host      string
	addresses []string
}

// Observed takes the address from which an engine sees this host. If that is neither an
// address of this host nor the one it advertises, the host is behind NAT, and others
// can't open connections to it. While the advertised name can't be looked up, Observed keeps trying until ctx ends.
func (p *Plane) Observed(ctx context.Context, address string) {
	for !p.detectNAT(ctx, address) {
		if !wake.Sleep(ctx, lookupRetryDelay) {
			return
		}
	}
}

// resolveAdvertised returns the addresses of the advertised name. If the lookup fails, they are the last known ones.
func (p *Plane) resolveAdvertised(ctx context.Context, host string) (addresses []string, isCurrent bool) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	addresses, err := lookupHost(ctx, host)
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil || p.resolved.host != host {
		p.resolved = resolvedName{host, addresses}
	}
	return p.resolved.addresses, err == nil
}

// detectNAT records whether the host is behind NAT, and reports whether that is final. A host whose name has never
// resolved counts as behind NAT for now, because the mesh reaches it either way.
func (p *Plane) detectNAT(ctx context.Context, address string) (isFinal bool) {
	if p.cfg.Peers == nil {
		return true // there are no other hosts
	}
	host := p.currentAddress().Host
	own, err := net.InterfaceAddrs()
	if err != nil {
		p.cfg.Logger.Warn("cannot determine whether this host is behind NAT", "error", err)
		return false
	}
	isFinal = true
	behind := nat.Address(address, nil, own)
	if behind != "" { // the lookup may be slow, and isn't needed for one of the host's own addresses
		var advertised []string
		advertised, isFinal = p.resolveAdvertised(ctx, host)
		behind = nat.Address(address, advertised, own)
	}
	p.mu.Lock()
	changed := p.behind != behind
	p.behind = behind
	p.mu.Unlock()
	if !changed {
		return isFinal
	}
	if behind != "" {
		p.cfg.Logger.Info("this host is behind NAT: other nodes see a different address",
			"address", behind, "own", host)
	}
	p.cfg.Changed()
	return isFinal
}

const (
	// pingInterval is how often a host behind NAT pings its peers in the mesh.
	pingInterval = 2 * time.Second
	// pingTimeout is how long a peer has to answer.
	pingTimeout = time.Second
	// maxMissedPings is after how many unanswered pings in a row the mesh reconnects to a peer.
	maxMissedPings = 2
)

// keepPaths pings the other nodes through the mesh if this host is behind NAT, and
// reconnects to those that don't answer. Only this side can start a handshake, and
// WireGuard alone notices only after up to two minutes that the peer, or a relay
// between, has restarted.
func (p *Plane) keepPaths(ctx context.Context) {
	silent := map[string]int{} // unanswered pings in a row, by key
	for wake.Sleep(ctx, wake.Aligned(pingInterval)) {
		keys := p.silentPeers(ctx)
		maps.DeleteFunc(silent, func(key string, _ int) bool { return !slices.Contains(keys, key) })
		for _, key := range keys {
			silent[key]++
			if silent[key]%maxMissedPings > 0 {
				continue
			}
			if err := p.networks.mesh.Reconnect(key); err != nil {
				p.cfg.Logger.Warn("cannot reconnect to another node through the mesh", "error", err)
			}
		}
	}
}

// silentPeers returns the keys of the nodes outside this host's NAT that don't answer
// through the mesh although the engine receives their heartbeats.
func (p *Plane) silentPeers(ctx context.Context) (keys []string) {
	p.mu.Lock()
	behind := p.behind
	p.mu.Unlock()
	if behind == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	var mu sync.Mutex
	var work sync.WaitGroup
	for _, n := range p.Nodes() {
		if n.Id == p.cfg.NodeID || n.Behind == behind {
			continue // there is no NAT in between
		}
		if n.Suspect || !p.networks.overlay.HasPeer(n.MeshAddress) {
			continue
		}
		work.Go(func() {
			if _, err := echo(ctx, n.MeshAddress, smallestPacket); err != nil {
				mu.Lock()
				defer mu.Unlock()
				keys = append(keys, n.MeshKey)
			}
		})
	}
	work.Wait()
	return keys
}
