package dataplane

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"net"
	"os"
	"slices"
	"time"
)

const (
	// probePort is that of the discard service (RFC 863), on which no task listens.
	probePort = 9
	anyPort   = 0
	udpHeader = 8
	// smallestPacket is the size that asks for a probe or a ping without padding.
	smallestPacket = 0
	// Type and code of ICMP's "port unreachable".
	unreachable, portUnreachable = 3, 3
	// resendInterval is the pause between probes of a node. Linux limits its ICMP errors to one a second.
	resendInterval = 250 * time.Millisecond
)

// unreached sends UDP datagrams of size bytes, including the IP header, to tasks, and returns those of the targets
// (addresses by node) from which no reply came before ctx ended. It opens its sockets on the calling goroutine. One
// reply from any of a target's addresses is enough, so callers that need a result for each address make each one a
// target of its own.
//
// The reply is the "port unreachable" of the task's own kernel, so it needs nothing of the task or of its node's agent.
// A ping would prove less: firewalls such as ufw forward pings while they drop everything else.
func unreached(ctx context.Context, targets map[string][]string, size int) (map[string][]string, error) {
	replies, err := net.ListenIP("ip4:icmp", nil)
	if err != nil {
		return nil, err
	}
	defer replies.Close()
	probes, err := net.ListenUDP("udp4", nil)
	if err != nil {
		return nil, err
	}
	defer probes.Close()
	if err := forbidFragments(probes); err != nil {
		return nil, err
	}
	left := maps.Clone(targets)
	payload := make([]byte, max(size-ipHeader-udpHeader, 0))
	port := probes.LocalAddr().(*net.UDPAddr).Port
	// Probes that run at the same time share the one reply a second. A small probe only asks whether the task is there,
	// which the reply to any of them shows. A large one needs its own.
	if size == smallestPacket {
		port = anyPort
	}
	for len(left) > 0 && ctx.Err() == nil {
		next := time.Now().Add(resendInterval)
		if err := errors.Join(replies.SetDeadline(next), probes.SetDeadline(next)); err != nil {
			return nil, err
		}
		for _, addresses := range left {
			for _, a := range addresses { // a datagram that can't be sent gets no reply
				_, _ = probes.WriteToUDP(payload, &net.UDPAddr{IP: net.ParseIP(a), Port: probePort})
			}
		}
		if err := deleteReplying(replies, port, left); err != nil {
			return nil, err
		}
	}
	return left, nil
}

// deleteReplying deletes the targets that reply from left, until none is left or the socket's deadline passes.
func deleteReplying(replies *net.IPConn, port int, left map[string][]string) error {
	buffer := make([]byte, 1<<10)
	for len(left) > 0 {
		n, from, err := replies.ReadFromIP(buffer) // without its IP header
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil
		}
		if err != nil {
			return err
		}
		if isReply(buffer[:n], port) { // a firewall that rejects the datagram replies from another address
			maps.DeleteFunc(left, func(_ string, all []string) bool { return slices.Contains(all, from.String()) })
		}
	}
	return nil
}

// isReply reports whether an ICMP message is the "port unreachable" for a datagram that was sent from a port.
func isReply(message []byte, port int) bool {
	if len(message) < icmpHeader+ipHeader+udpHeader || message[0] != unreachable || message[1] != portUnreachable {
		return false
	}
	// Probes have no IP options.
	return port == anyPort || int(binary.BigEndian.Uint16(message[icmpHeader+ipHeader:])) == port
}
