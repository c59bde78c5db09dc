package dataplane

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"net"
	"time"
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

// largestPacket returns the size in bytes of the largest ping below a limit to which an address replies, or 0 if that
// is unknown. It opens its socket on the calling goroutine.
func largestPacket(address string, limit int) int {
	c, err := net.DialIP("ip4:icmp", nil, &net.IPAddr{IP: net.ParseIP(address)})
	if err != nil {
		return 0
	}
	defer c.Close()
	if forbidFragments(c) != nil {
		return 0
	}
	// A size that is too large only shows by a timeout, so many are tried at once instead of one after the other.
	rough := largestEchoed(c, leastSize, limit, sizeStep)
	if rough == 0 {
		return 0
	}
	return max(rough, largestEchoed(c, rough+1, min(rough+sizeStep, limit), 1))
}

// largestEchoed sends a ping of each size from first to below limit, and returns the largest that is answered, or 0.
func largestEchoed(c *net.IPConn, first, limit, step int) (largest int) {
	if c.SetDeadline(time.Now().Add(sizeTimeout)) != nil {
		return 0
	}
	id := []byte(rand.Text())
	for size := first; size < limit; size += step {
		packet := make([]byte, size-ipHeader)
		packet[0] = echoRequest
		copy(packet[icmpHeader:], id)
		binary.BigEndian.PutUint16(packet[2:], checksum(packet))
		_, _ = c.Write(packet) // one that can't be sent gets no reply
	}
	reply := make([]byte, 1<<16)
	for {
		n, _, err := c.ReadFromIP(reply) // without its IP header
		if err != nil {
			return largest
		}
		if n > icmpHeader && reply[0] == echoReply && bytes.HasPrefix(reply[icmpHeader:n], id) {
			largest = max(largest, n+ipHeader)
		}
	}
}

// mtuAdvice returns the remedy for a path that drops large packets. largest is the result of largestPacket, and
// overhead how many bytes the hosts add to such a packet.
func mtuAdvice(largest, overhead int) string {
	const recreate = "; a network keeps its MTU, so then remove its stack and run it again. The stack is down in " +
		`between and loses its past releases. Its volumes are kept, except for those with on_remove = "delete"`
	if largest == 0 {
		return "a link between the nodes probably has a smaller MTU: find it with `tracepath`, and set it on the " +
			"hosts' links" + recreate
	}
	return fmt.Sprintf("the largest that arrive have %d bytes, so set the MTU of the hosts' links to %d",
		largest, largest+overhead) + recreate
}
