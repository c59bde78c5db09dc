package dns

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/miekg/dns"

	"orch/agent/dataplane/sockets"
)

const (
	// dockerResolver is where Docker answers inside the network namespace of a container.
	dockerResolver = "127.0.0.11:53"
	// dockerTimeout leaves Docker the time to try a second resolver, as it waits 4 seconds for each.
	dockerTimeout = 6 * time.Second
)

// queryDocker returns the answer of Docker's resolver in a task's network namespace. Docker knows the containers on the
// task's networks, and forwards other names. Nothing is cached, as its answers claim to hold for ten minutes.
//
// It returns nil for a container on a network of the cluster: there, only the cluster decides who has a name.
func (s *Server) queryDocker(ctx context.Context, q *dns.Msg, namespace string, zones []*zone) *dns.Msg {
	defer s.upstream.pending.Add(-1)
	if s.upstream.pending.Add(1) > maxPending {
		return failure(q, dns.RcodeServerFailure)
	}
	exchange := s.exchangeInside
	if exchange == nil {
		exchange = exchangeInside
	}
	a := exchange(ctx, q, namespace)
	if a == nil {
		return failure(q, dns.RcodeServerFailure)
	}
	isInCluster := func(record dns.RR) bool {
		address, ok := record.(*dns.A)
		return ok && slices.ContainsFunc(zones, func(z *zone) bool { return isInSubnet(address.A.String(), z.Subnet) })
	}
	if slices.ContainsFunc(a.Answer, isInCluster) {
		a.Answer = slices.DeleteFunc(a.Answer, isInCluster)
		if len(a.Answer) == 0 {
			return nil
		}
	}
	return a
}

// exchangeInside is like exchange, for Docker's resolver in a network namespace.
func exchangeInside(ctx context.Context, q *dns.Msg, namespace string) *dns.Msg {
	ctx, cancel := context.WithTimeout(ctx, dockerTimeout)
	defer cancel()
	for _, network := range []string{"udp4", "tcp4"} { // TCP is only needed after a truncated response
		var c net.Conn
		err := sockets.InNamespace(namespace, func() (err error) {
			c, err = new(net.Dialer).DialContext(ctx, network, dockerResolver)
			return err
		})
		if err != nil {
			return nil
		}
		client := dns.Client{UDPSize: dns.DefaultMsgSize, Timeout: dockerTimeout}
		a, _, err := client.ExchangeWithConnContext(ctx, q.Copy(), &dns.Conn{Conn: c})
		c.Close()
		if err != nil {
			return nil
		}
		if !a.Truncated {
			return a
		}
	}
	return nil
}
