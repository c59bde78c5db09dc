package dns

import (
	"context"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/miekg/dns"

	"orch/engine/api"
	"orch/internal/wake"
)

// listener serves one address.
type listener struct {
	cancel context.CancelFunc
	tried  chan struct{} // closed once it listens, or has failed to
	ended  chan struct{} // closed once its sockets are
}

// addresses returns the gateways by the addresses and ports to listen on; s.mu is held.
func (s *Server) addresses() map[string]string {
	all := map[string]string{}
	for gateway := range s.gateways {
		if len(s.ports) == 0 {
			all[net.JoinHostPort(gateway, port)] = gateway
		}
		for _, p := range s.ports {
			all[net.JoinHostPort(gateway, strconv.Itoa(int(p)))] = gateway
		}
	}
	return all
}

// listen starts and stops listeners to match the zones. It returns a channel for each one that it stops, which is
// closed once it has; s.mu is held.
func (s *Server) listen() (ended []chan struct{}) {
	if s.ctx == nil {
		return nil
	}
	if s.listening == nil {
		s.listening = map[string]*listener{}
	}
	wanted := s.addresses()
	// A socket on the loopback address reserves the spare port. Otherwise another program could bind it on all
	// addresses while this node has no network, and the server couldn't listen on the next one.
	if slices.Contains(s.ports, api.SpareDNSPort) {
		wanted[net.JoinHostPort("127.0.0.1", strconv.Itoa(api.SpareDNSPort))] = ""
	}
	for address, gateway := range wanted {
		if s.listening[address] != nil {
			continue
		}
		ctx, cancel := context.WithCancel(s.ctx)
		l := &listener{cancel, make(chan struct{}), make(chan struct{})}
		s.listening[address] = l
		s.work.Go(func() {
			defer close(l.ended)
			s.serve(ctx, address, gateway, sync.OnceFunc(func() { close(l.tried) }))
		})
	}
	for address, l := range s.listening {
		if _, is := wanted[address]; !is {
			l.cancel()
			delete(s.listening, address)
			ended = append(ended, l.ended)
		}
	}
	return ended
}

// serve answers on one address by UDP and TCP until ctx ends. It calls tried once it
// listens, or has failed to.
func (s *Server) serve(ctx context.Context, address, gateway string, tried func()) {
	logged := false
	defer tried()
	for ctx.Err() == nil {
		err := s.answerOn(ctx, address, gateway, tried)
		tried()
		if err != nil && ctx.Err() == nil {
			if !logged {
				logged = true
				s.Logger.Error("cannot answer DNS queries of tasks; retrying", "address", address, "error", err)
			}
			wake.Sleep(ctx, listenRetryDelay)
		}
	}
}

// answerOn is one attempt of serve. It calls up once both sockets are open.
func (s *Server) answerOn(ctx context.Context, address, gateway string, up func()) error {
	const bindsEarly = true // the gateway's address only exists once Docker has created the bridge
	packets, err := s.Sockets.ListenPacket(ctx, "udp4", address, bindsEarly)
	if err != nil {
		return err
	}
	defer packets.Close()
	streams, err := s.Sockets.Listen(ctx, "tcp4", address, bindsEarly)
	if err != nil {
		return err
	}
	defer streams.Close()
	up()
	queryCtx, cancel := context.WithCancel(context.WithoutCancel(ctx)) // questions in flight are still answered
	defer cancel()
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
		host, _, _ := net.SplitHostPort(w.RemoteAddr().String())
		_, udp := w.RemoteAddr().(*net.UDPAddr)
		a := withEDNS(q, s.answer(queryCtx, q, host, gateway))
		if udp {
			a.Truncate(maxResponseSize(q))
		}
		_ = w.WriteMsg(a)
	})
	servers := []*dns.Server{
		{PacketConn: packets, Handler: handler, ReadTimeout: time.Hour}, // by default it wakes up every 2 s
		{Listener: streams, Handler: handler},
	}
	failed := make(chan error, len(servers))
	for _, server := range servers {
		go func() { failed <- server.ActivateAndServe() }()
	}
	running := len(servers)
	select {
	case <-ctx.Done():
		err = nil
	case err = <-failed:
		running--
	}
	grace, endGrace := context.WithTimeout(queryCtx, queryTimeout)
	defer endGrace()
	for _, server := range servers {
		_ = server.ShutdownContext(grace) // an error means that it never started, or has failed
	}
	// A server that hadn't started yet has missed the shutdown, and only ends with its socket.
	packets.Close()
	streams.Close()
	for range running {
		<-failed
	}
	return err
}
