package dataplane

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"orch/agent/dataplane/wireguard"
	"orch/engine/api"
)

// checkMesh pings another node through the mesh, with a small packet and one of the full size.
func (p *Plane) checkMesh(ctx context.Context, peer *api.EndpointNode, found report) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	path, _ := p.Path(peer.Id)
	if !p.networks.overlay.HasPeer(peer.MeshAddress) {
		if path.Blocked != "" {
			found(peer.Name, "mesh", errors.New(path.Blocked), "")
		} else {
			found(peer.Name, "mesh", nil, "not needed: no encrypted network has tasks on both nodes")
		}
		return
	}
	took, err := echo(ctx, peer.MeshAddress, smallestPacket)
	if err != nil {
		found(peer.Name, "mesh", silence{"no answer through the mesh from " + peer.MeshAddress,
			maybeFirewall + fmt.Sprintf("%s (%s)", path.MeshHint, p.handshake(peer.MeshKey))}, "")
		return
	}
	found(peer.Name, "mesh", nil,
		fmt.Sprintf("answered in %s, %s", took.Round(10*time.Microsecond), p.handshake(peer.MeshKey)))
	size := p.MeshPacket(peer.Id, wireguard.MTU)
	_, err = echo(ctx, peer.MeshAddress, size)
	if err != nil {
		err = oversize{fmt.Sprintf("small packets arrive, packets of %d bytes don't", size),
			mtuAdvice(largestPacket(peer.MeshAddress, size), meshOverhead)}
	}
	found(peer.Name, "packets", err, fmt.Sprintf("%d bytes arrive unfragmented", size))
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
