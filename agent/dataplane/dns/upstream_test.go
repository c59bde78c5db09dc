package dns

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"orch/engine/api"
)

// asked records the exchanges with each resolver, of which "10.0.0.1" never answers.
type asked struct {
	mu  sync.Mutex
	all []string
}

func (a *asked) exchange(_ context.Context, q *dns.Msg, server string) *dns.Msg {
	host, _, _ := strings.Cut(server, ":")
	a.mu.Lock()
	a.all = append(a.all, host+" "+q.Question[0].Name)
	a.mu.Unlock()
	<-time.After(queryTimeout)
	if host == "10.0.0.1" {
		return nil
	}
	return new(dns.Msg).SetReply(q)
}

func (a *asked) take() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	all := strings.Join(a.all, ", ")
	a.all = nil
	return all
}

// Slow or silent resolvers are asked once, however many clients ask.
func TestSlowResolvers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "resolv.conf")
		resolvers := func(text string) {
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		var a asked
		u := &upstream{exchange: a.exchange}
		many := func(name string, rcode int) {
			t.Helper()
			var work sync.WaitGroup
			for id := range uint16(1000) {
				work.Go(func() {
					q := new(dns.Msg).SetQuestion(name, dns.TypeA)
					q.Id = id
					if got := u.ask(t.Context(), q, file); got.Rcode != rcode || got.Id != id {
						t.Errorf("%s: %v", name, got)
					}
				})
			}
			work.Wait()
		}
		resolvers("nameserver 10.0.0.1\nnameserver 10.0.0.2\n")
		many("a.", dns.RcodeSuccess)
		if got := a.take(); got != "10.0.0.1 a., 10.0.0.2 a." {
			t.Errorf("at first: %s", got)
		}
		many("b.", dns.RcodeSuccess)
		if got := a.take(); got != "10.0.0.2 b." {
			t.Errorf("when one didn't answer: %s", got)
		}
		<-time.After(avoidFor)
		many("c.", dns.RcodeSuccess)
		if got := a.take(); got != "10.0.0.1 c., 10.0.0.2 c." {
			t.Errorf("a while later: %s", got)
		}

		resolvers("nameserver 10.0.0.1\n")
		u = &upstream{exchange: a.exchange}
		many("d.", dns.RcodeServerFailure)
		many("d.", dns.RcodeServerFailure)
		if got := a.take(); got != "10.0.0.1 d." {
			t.Errorf("without a resolver that answers: %s", got)
		}
		<-time.After(failureCacheTime)
		many("d.", dns.RcodeServerFailure)
		if got := a.take(); got != "10.0.0.1 d." {
			t.Errorf("a while later: %s", got)
		}
	})
}

// Tasks with resolvers of their own share neither the host's nor its cache.
func TestOwnResolvers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var a asked
		s := &Server{upstream: upstream{exchange: a.exchange, fixed: []string{"10.0.0.1"}}}
		s.Names(&api.Names{
			Zones:   []*api.Zone{{Network: "n", Gateway: "10.1.0.1", Subnet: "10.1.0.0/24"}},
			Clients: []*api.NameClient{{Address: "10.1.0.2"}, {Address: "10.1.0.3", Resolvers: []string{"10.0.0.9"}}},
		})
		for _, from := range []string{"10.1.0.2", "10.1.0.3"} {
			s.answer(t.Context(), new(dns.Msg).SetQuestion("a.test.", dns.TypeA), from, "10.1.0.1")
		}
		if got := a.take(); got != "10.0.0.1 a.test., 10.0.0.9 a.test." {
			t.Errorf("asked %s", got)
		}
	})
}

func TestCachedTTLsDecrease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := &upstream{fixed: []string{"192.0.2.1"}}
		u.exchange = func(_ context.Context, q *dns.Msg, _ string) *dns.Msg {
			a := new(dns.Msg).SetReply(q)
			a.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Rrtype: dns.TypeA, Ttl: 30}}}
			a.Ns = []dns.RR{&dns.NS{Hdr: dns.RR_Header{Rrtype: dns.TypeNS, Ttl: 300}}}
			a.Extra = []dns.RR{&dns.A{Hdr: dns.RR_Header{Rrtype: dns.TypeA, Ttl: 15}}}
			return a.SetEdns0(dns.DefaultMsgSize, true)
		}
		for i, want := range [][3]uint32{{30, 300, 15}, {20, 290, 5}, {10, 280, 0}, {30, 300, 15}} {
			a := u.ask(t.Context(), new(dns.Msg).SetQuestion("a.test.", dns.TypeA), "")
			got := [3]uint32{a.Answer[0].Header().Ttl, a.Ns[0].Header().Ttl, a.Extra[0].Header().Ttl}
			if got != want {
				t.Errorf("query %d: the TTLs are %v, want %v", i+1, got, want)
			}
			if !a.IsEdns0().Do() {
				t.Errorf("query %d: the EDNS flags have changed", i+1)
			}
			<-time.After(10 * time.Second)
		}
	})
}
