package dataplane

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"orch/agent/dataplane/wireguard"
	"orch/engine/api"
)

// How many pings of each kind a check sends. It only measures the loss if one of the small pings got no reply.
const (
	smallPings = 16
	largePings = 4
	lossPings  = 100
)

// checkMesh pings another node through the mesh, with small packets and with some of the full size.
func (p *Plane) checkMesh(ctx context.Context, peer *api.EndpointNode, found report) {
	path, _ := p.Path(peer.Id)
	if !p.networks.overlay.HasPeer(peer.MeshAddress) {
		if path.Blocked != "" {
			found(peer.Name, "mesh", errors.New(path.Blocked), "")
		} else {
			found(peer.Name, "mesh", nil, "not needed: no encrypted network has tasks on both nodes")
		}
		return
	}
	answered, took := sendSmallPings(ctx, peer)
	if answered.last() < 0 {
		found(peer.Name, api.CheckMesh, silence{"no answer through the mesh from " + peer.MeshAddress,
			maybeFirewall + fmt.Sprintf("%s (%s)", path.MeshHint, p.handshake(peer.MeshKey))}, "")
		return
	}
	found(peer.Name, api.CheckMesh, nil,
		fmt.Sprintf("answered in %s, %s", took.Round(10*time.Microsecond), p.handshake(peer.MeshKey)))
	size := p.MeshPacket(peer.Id, wireguard.MTU)
	var err error
	if slices.Contains(answered, false) {
		err = checkLoss(ctx, peer)
	}
	if err == nil {
		err = checkSize(ctx, peer, size)
	}
	found(peer.Name, api.CheckPackets, err, fmt.Sprintf("%d bytes arrive unfragmented", size))
}

// checkLoss fails if many pings through the mesh get no reply. It takes about a second.
func checkLoss(ctx context.Context, peer *api.EndpointNode) error {
	many := volley{
		sizes: slices.Repeat([]int{smallestPacket}, lossPings), pause: 5 * time.Millisecond, timeout: sizeTimeout,
	}
	answered, _ := many.send(ctx, peer.MeshAddress)
	if answered.loss().isHeavy() {
		return lossError(answered.loss(), peer)
	}
	return nil
}

// checkSize fails if no ping of a size gets a reply through the mesh.
func checkSize(ctx context.Context, peer *api.EndpointNode, size int) error {
	large := volley{sizes: slices.Repeat([]int{size}, largePings), timeout: checkTimeout}
	if answered, _ := large.send(ctx, peer.MeshAddress); answered.last() >= 0 {
		return nil
	}
	largest, smaller := largestPacket(ctx, peer.MeshAddress, size)
	if smaller.isHeavy() {
		return lossError(smaller, peer)
	}
	if largest == size {
		return nil // the mesh was down for a moment
	}
	if largest == 0 { // either the path is very narrow, or an outage has begun since the small pings
		if answered, _ := sendSmallPings(ctx, peer); answered.last() < 0 {
			return silence{"the mesh stopped answering during the check", "run `orch network check` again"}
		}
	}
	seen := fmt.Sprintf("small packets arrive, packets of %d bytes don't", size)
	return partialLoss{seen, mtuAdvice(largest, meshOverhead)}
}

// sendSmallPings pings a node through the mesh with packets that fit any path. It returns the same as volley.send.
func sendSmallPings(ctx context.Context, peer *api.EndpointNode) (answered echoes, took time.Duration) {
	small := volley{sizes: slices.Repeat([]int{smallestPacket}, smallPings), timeout: checkTimeout}
	return small.send(ctx, peer.MeshAddress)
}

const noHandshake = "no handshake yet"

// handshake describes the last handshake with a peer, for operators.
func (p *Plane) handshake(key string) string {
	all, err := p.networks.mesh.Peers()
	if err != nil {
		return err.Error()
	}
	for _, peer := range all {
		if peer.Key != key {
			continue
		}
		if peer.Handshake.IsZero() {
			return noHandshake
		}
		return "last handshake " + time.Since(peer.Handshake).Round(time.Second).String() + " ago"
	}
	return "it isn't a peer in the mesh"
}

// echo sends an ICMP echo request of size bytes, including the IP header, and returns
// how long its reply took. Routers may not fragment it.
func echo(ctx context.Context, address string, size int) (time.Duration, error) {
	c, err := (&net.Dialer{}).DialContext(ctx, "ip4:icmp", address)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	return ping(ctx, c.(*net.IPConn), size)
}
