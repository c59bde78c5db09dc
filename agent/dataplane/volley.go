package dataplane

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"net"
	"slices"
	"time"

	"orch/internal/wake"
)

// lateReplyTimeout is how much longer than for the first reply a volley waits for the others.
const lateReplyTimeout = 400 * time.Millisecond

// volley is several pings to one address, which are sent without waiting for their replies. A single ping that gets
// no reply can't tell a path that is closed, or too narrow, from one that loses some packets.
type volley struct {
	sizes   []int         // of each ping in bytes, including the IP header
	pause   time.Duration // after each ping
	timeout time.Duration // for the first reply, after the last ping
}

// echoes says for each ping of a volley whether it was answered.
type echoes []bool

// send sends the pings, which routers may not fragment, and returns how long the first reply took. It opens its socket
// on the calling goroutine. If that fails, no ping is answered.
func (v volley) send(ctx context.Context, address string) (answered echoes, took time.Duration) {
	answered = make(echoes, len(v.sizes))
	c, err := net.DialIP("ip4:icmp", nil, &net.IPAddr{IP: net.ParseIP(address)})
	if err != nil {
		return answered, 0
	}
	defer c.Close()
	stop := context.AfterFunc(ctx, func() { c.Close() })
	defer stop()
	if forbidFragments(c) != nil {
		return answered, 0
	}
	id := []byte(rand.Text())
	started := time.Now()
	for number, size := range v.sizes {
		_ = c.SetWriteDeadline(time.Now().Add(v.timeout)) // it only fails for a closed socket
		_, _ = c.Write(numberedPing(id, number, size))    // one that can't be sent gets no reply
		if v.pause > 0 && !wake.Sleep(ctx, v.pause) {
			return answered, 0
		}
	}
	reply := make([]byte, 1<<16)
	// The time counts from here, as a read past its deadline ignores the replies that are waiting. A process that has
	// stalled while it sent would take them for lost.
	_ = c.SetReadDeadline(time.Now().Add(v.timeout))
	for slices.Contains(answered, false) {
		n, _, err := c.ReadFromIP(reply) // without its IP header
		if err != nil {
			break
		}
		if n <= icmpHeader || reply[0] != echoReply || !bytes.HasPrefix(reply[icmpHeader:n], id) {
			continue
		}
		if number := int(binary.BigEndian.Uint16(reply[sequenceOffset:])); number < len(answered) {
			answered[number] = true
		}
		if took == 0 {
			took = time.Since(started)
			_ = c.SetReadDeadline(time.Now().Add(lateReplyTimeout))
		}
	}
	return answered, took
}

func numberedPing(id []byte, number, size int) []byte {
	packet := make([]byte, max(size-ipHeader, icmpHeader+len(id)))
	packet[0] = echoRequest
	binary.BigEndian.PutUint16(packet[sequenceOffset:], uint16(number))
	copy(packet[icmpHeader:], id)
	binary.BigEndian.PutUint16(packet[2:], checksum(packet))
	return packet
}

// last returns the number of the last ping that was answered, or -1.
func (e echoes) last() int {
	for number, isAnswered := range slices.Backward(e) {
		if isAnswered {
			return number
		}
	}
	return -1
}

// loss counts the pings between the first and the last one that was answered. The replies to later ones may only be
// late, and earlier ones may have waited for a handshake.
func (e echoes) loss() (l loss) {
	if e.last() < 0 {
		return loss{}
	}
	for _, isAnswered := range e[slices.Index(e, true) : e.last()+1] {
		l.sent++
		if !isAnswered {
			l.lost++
		}
	}
	return l
}

// loss is how many of some pings got no reply.
type loss struct{ lost, sent int }

// isHeavy reports whether so many were lost that connections stall, and more than a short congestion explains.
func (l loss) isHeavy() bool { return l.lost >= 4 && 10*l.lost >= l.sent }
