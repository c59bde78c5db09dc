package dataplane

import (
	"context"
	"fmt"
	"time"

	"orch/engine/api"
)

const (
	// sizeStep is the distance in bytes between the sizes that the first round of largestPacket tries.
	sizeStep = 16
	// sizeTimeout is how long each round waits for replies.
	sizeTimeout = 400 * time.Millisecond
	// leastSize is the size in bytes that every IPv4 host must accept (RFC 791), and the least MTU of a network.
	leastSize = 576

	// What VXLAN and WireGuard add to a packet over IPv4, in bytes.
	vxlanOverhead, meshOverhead = 50, 60
)

// largestPacket returns the size in bytes of the largest ping up to a limit to which an address replies, or 0 if that
// is unknown. It also returns how many smaller pings got no reply. It opens its sockets on the calling goroutine.
func largestPacket(ctx context.Context, address string, limit int) (largest int, smaller loss) {
	// A size that is too large only shows by a timeout, so many are tried at once instead of one after the other.
	// The limit is among them, although it has just failed: that may have been an outage, which has ended since.
	rough, smaller := largestEchoed(ctx, address, leastSize, limit, sizeStep)
	if rough == 0 || smaller.isHeavy() {
		return 0, smaller
	}
	if rough == limit {
		return limit, smaller
	}
	exact, _ := largestEchoed(ctx, address, rough+1, min(rough+sizeStep, limit), 1)
	return max(rough, exact), smaller
}

// largestEchoed sends pings of the sizes from first to last, and returns the largest that is answered, or 0.
func largestEchoed(ctx context.Context, address string, first, last, step int) (largest int, smaller loss) {
	v := volley{timeout: sizeTimeout}
	for size := first; size < last; size += step {
		v.sizes = append(v.sizes, size)
	}
	v.sizes = append(v.sizes, last)
	answered, _ := v.send(ctx, address)
	if answered.last() < 0 {
		return 0, loss{}
	}
	return v.sizes[answered.last()], answered.loss()
}

// lossError returns the failure of a path to another node that loses many packets.
func lossError(l loss, peer *api.EndpointNode) error {
	return partialLoss{
		fmt.Sprintf("packets are lost between the two nodes (%d of %d pings got no reply)", l.lost, l.sent),
		unknownCause + "on both, look for errors and drops in `ip -s link`, and for limits in `iptables-save` and " +
			"`tc qdisc`; `mtr " + peer.Address + "` shows where on the way they are lost",
	}
}

// mtuAdvice returns the remedy for a path that drops large packets. largest is the result of largestPacket, and
// overhead how many bytes the hosts add to such a packet.
func mtuAdvice(largest, overhead int) string {
	const recreate = "; only if this check still fails then, remove the network's stack and run it again, as a " +
		"network keeps its MTU. The stack is down in between and loses its past releases. Its volumes are kept, " +
		`except for those with on_remove = "delete"`
	if largest == 0 {
		// Nothing has been measured, which a congested link causes as well.
		return unknownCause + "look for a congested link with `tc -s qdisc` on both nodes, and for one with a " +
			"smaller MTU with `tracepath`. If there is a smaller MTU, set it on the hosts' links" + recreate
	}
	return fmt.Sprintf("the largest that arrive have %d bytes, so set the MTU of the hosts' links to %d",
		largest, largest+overhead) + recreate
}
