package dns

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"orch/engine/api"
	"orch/internal/testneed"
)

func zones() []*api.Zone {
	return []*api.Zone{
		{
			Network: "s/a", Gateway: "127.0.53.1", Subnet: "127.0.53.0/24",
			Services: []*api.NamedService{
				{
					Name: "web", Stack: "s", Virtual: "10.1.0.2",
					Ports: []*api.PortSpec{{Target: 80, Name: "http", Protocol: "tcp"}, {Target: 81, Protocol: "udp"}},
					Tasks: []*api.NamedTask{
						{Slot: "1", Address: "10.1.0.11", Ready: true},
						{Slot: "2", Address: "10.1.0.12"},
						{Slot: "1", Address: "10.1.0.13"},
					},
				},
				{
					Name: "my-web", Stack: "s", Virtual: "10.1.0.3",
					Aliases: []string{"web", "my_web", "www.shop.test", "2.web"},
				},
			},
		},
		{
			Network: "s/b", Gateway: "127.0.53.2", Subnet: "127.0.54.0/24", Internal: true,
			Services: []*api.NamedService{{Name: "db", Stack: "s", Virtual: "10.2.0.2"}},
		},
	}
}

func indexed() (all []*zone) {
	for _, z := range zones() {
		all = append(all, newZone(z))
	}
	return all
}

func TestLookup(t *testing.T) {
	for name, want := range map[string]string{
		"web": "10.1.0.2", "web.s": "10.1.0.2", "my-web": "10.1.0.3", "db": "10.2.0.2",
		"tasks.web": "10.1.0.11", "tasks.web.s": "10.1.0.11", "tasks.my-web": "",
		"1.web": "10.1.0.11", "2.web.s": "10.1.0.12", "3.web": "none",
		"my_web": "10.1.0.3", "www.shop.test": "10.1.0.3", "shop.test": "none", "my_web.s": "none",
		"web.other": "none", "eb": "none", "www.web": "none", "example.org": "none", "": "none",
	} {
		got := "none"
		if f := lookup(indexed(), &api.NameClient{Stack: "s"}, name); f != nil {
			got = strings.Join(f.addresses, " ")
		}
		if got != want {
			t.Errorf("%q is %q, want %q", name, got, want)
		}
	}
}

// A service's own name wins over an alias, in whichever network either is.
func TestAliasesComeLast(t *testing.T) {
	aliased := &api.NamedService{Name: "pool", Stack: "s", Virtual: "1", Aliases: []string{"db"}}
	named := &api.NamedService{Name: "db", Stack: "s", Virtual: "2"}
	all := []*zone{
		newZone(&api.Zone{Services: []*api.NamedService{aliased}}),
		newZone(&api.Zone{Services: []*api.NamedService{named}}),
	}
	if f := lookup(all, &api.NameClient{Stack: "s"}, "db"); f.addresses[0] != "2" {
		t.Errorf("db is %v, the service with that alias", f.addresses)
	}
}

// On a network that stacks share, a name alone is that of the client's own stack.
func TestLookupOnASharedNetwork(t *testing.T) {
	shared := []*zone{newZone(&api.Zone{Network: "infra/backbone", Services: []*api.NamedService{
		{Name: "db", Stack: "infra", Virtual: "1"},
		{Name: "db", Stack: "shop", Virtual: "2", Tasks: []*api.NamedTask{{Slot: "1", Address: "21", Ready: true}}},
		{Name: "cache", Stack: "infra", Virtual: "3"},
	}})}
	for ask, want := range map[string]string{
		"infra db": "1", "shop db": "2", "other db": "none", "shop db.infra": "1", "other db.shop": "2",
		"shop cache": "none", "shop cache.infra": "3", "shop tasks.db": "21",
		"infra 1.db": "none", "infra 1.db.shop": "21",
		" db": "none", " cache": "3", // of a client that isn't known yet
	} {
		stack, name, _ := strings.Cut(ask, " ")
		got := "none"
		if f := lookup(shared, &api.NameClient{Stack: stack}, name); f != nil {
			got = strings.Join(f.addresses, " ")
		}
		if got != want {
			t.Errorf("%q is %q, want %q", ask, got, want)
		}
	}
}

func TestSharedAlias(t *testing.T) {
	shared := []*zone{newZone(&api.Zone{Services: []*api.NamedService{
		{Name: "old", Stack: "blog", Virtual: "1", Aliases: []string{"app"}},
		{Name: "blue", Stack: "shop", Virtual: "2", Aliases: []string{"app"}},
		{Name: "green", Stack: "shop", Virtual: "3", Aliases: []string{"app"}},
	}})}
	for stack, want := range map[string]string{"shop": "2 3", "blog": "1", "other": "1"} {
		if got := strings.Join(lookup(shared, &api.NameClient{Stack: stack}, "app").addresses, " "); got != want {
			t.Errorf("app is %q for %s, want %q", got, stack, want)
		}
	}
}

func TestOwnName(t *testing.T) {
	s := &Server{}
	s.Names(&api.Names{Zones: []*api.Zone{{
		Network: "s/a", Gateway: "10.1.0.1", Subnet: "10.1.0.0/24",
		Services: []*api.NamedService{
			{Name: "web", Stack: "s", Virtual: "10.1.0.2", Aliases: []string{"www", "app"}, Tasks: []*api.NamedTask{
				{Slot: "1", Address: "10.1.0.11", Ready: true},
				{Slot: "1", Address: "10.1.0.12"},
				{Slot: "2", Address: "10.1.0.13", Ready: true},
			}},
			{Name: "db", Stack: "s", Virtual: "10.1.0.3", Aliases: []string{"app"}, Tasks: []*api.NamedTask{
				{Slot: "1", Address: "10.1.0.21", Ready: true},
				{Slot: "1", Address: "10.1.0.22", Ready: true},
			}},
		},
	}}})
	for _, c := range []struct{ why, from, name, want string }{
		{"it isn't ready", "12", "web", "12"},
		{"it isn't ready", "12", "web.s", "12"},
		{"it isn't ready", "12", "www", "12"},
		{"it isn't ready", "12", "app", "12"},
		{"it asks for its peers", "12", "tasks.web", "11 13"},
		{"it asks for another service", "12", "db", "3"},
		{"it is one of several ready replicas", "11", "web", "2"},
		{"it is the only replica", "22", "db", "22"},
		{"it is the only replica", "21", "db", "21"},
		{"another service shares the alias", "21", "app", "2 21"},
		{"it isn't known yet", "99", "web.s", "2"},
	} {
		if c.from != "99" {
			s.clients["10.1.0."+c.from] = &api.NameClient{Stack: "s"}
		}
		var got []string
		q := new(dns.Msg).SetQuestion(c.name+".", dns.TypeA)
		for _, r := range s.answer(t.Context(), q, "10.1.0."+c.from, "10.1.0.1").Answer {
			got = append(got, strings.TrimPrefix(r.(*dns.A).A.String(), "10.1.0."))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s is %q for %s, want %s: %s", c.name, got, c.from, c.want, c.why)
		}
	}
}

func TestReply(t *testing.T) {
	for ask, want := range map[string]string{
		"web. A":               "web. A 10.1.0.2",
		"web. AAAA":            "",
		"web. MX":              "",
		"tasks.web. A":         "tasks.web. A 10.1.0.11",
		"web. SRV":             "web. SRV 1 1 80 1.web.s.; web. SRV 1 1 81 1.web.s.",
		"_http._tcp.web. SRV":  "_http._tcp.web. SRV 1 1 80 1.web.s.",
		"_udp._udp.web.s. SRV": "_udp._udp.web.s. SRV 1 1 81 1.web.s.",
		"2.web. SRV":           "",
	} {
		name, kind, _ := strings.Cut(ask, " ")
		q := new(dns.Msg).SetQuestion(name, dns.StringToType[kind])
		a := lookup(indexed(), &api.NameClient{Stack: "s"}, strings.TrimSuffix(name, ".")).reply(q)
		var got []string
		for _, rr := range a.Answer {
			record := strings.TrimPrefix(rr.String(), rr.Header().String())
			got = append(got, rr.Header().Name+" "+dns.TypeToString[rr.Header().Rrtype]+" "+record)
		}
		if strings.Join(got, "; ") != want || a.Rcode != dns.RcodeSuccess {
			t.Errorf("%s: %q, want %q", ask, got, want)
		}
	}
}

// upstreamFor starts a resolver that answers every question with another address. It
// returns a resolv.conf that lists it, and how often it was asked.
func upstreamFor(t *testing.T) (file string, asked *atomic.Int32) {
	c, err := net.ListenPacket("udp", "127.0.53.9:53")
	testneed.That(t, "the right to listen on port 53", err)
	asked = new(atomic.Int32)
	server := &dns.Server{PacketConn: c, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
		a := new(dns.Msg).SetReply(q)
		rr, _ := dns.NewRR(fmt.Sprintf("%s 60 A 192.0.2.%d", q.Question[0].Name, asked.Add(1)))
		a.Answer = append(a.Answer, rr)
		w.WriteMsg(a)
	})}
	ended := make(chan struct{})
	go func() { server.ActivateAndServe(); close(ended) }()
	t.Cleanup(func() { c.Close(); <-ended })
	file = filepath.Join(t.TempDir(), "resolv.conf")
	if err := os.WriteFile(file, []byte("nameserver 127.0.53.9\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return file, asked
}

func serve(t *testing.T, file string) *Server {
	s := &Server{Logger: slog.New(slog.DiscardHandler), Resolvers: file}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() { s.Run(ctx); close(ended) }()
	t.Cleanup(func() { cancel(); <-ended })
	return s
}

// ask retries until there is an answer: the server may not listen yet.
func ask(t *testing.T, network, server, name string) string {
	t.Helper()
	c := dns.Client{Net: network, Timeout: 5 * time.Second}
	for {
		a, _, err := c.Exchange(new(dns.Msg).SetQuestion(name, dns.TypeA), net.JoinHostPort(server, "53"))
		if err != nil {
			if t.Context().Err() != nil {
				t.Fatal(err)
			}
			continue
		}
		return summary(a)
	}
}

// summary returns the code and the records of an answer.
func summary(a *dns.Msg) string {
	var all []string
	for _, rr := range a.Answer {
		all = append(all, rr.(*dns.A).A.String())
	}
	slices.Sort(all)
	return dns.RcodeToString[a.Rcode] + " " + strings.Join(all, " ")
}

// Clients resolve the names of the networks that they are on, and external names unless
// they are only on internal networks.
func TestServer(t *testing.T) {
	file, asked := upstreamFor(t)
	s := serve(t, file)
	client := func(network string) []*api.NameClient {
		return []*api.NameClient{{Address: "127.0.0.1", Networks: []string{network}, Stack: "s"}}
	}
	s.Names(&api.Names{Zones: zones(), Clients: client("s/a")})
	for _, network := range []string{"udp", "tcp"} {
		for _, c := range []struct{ server, name, want string }{
			{"127.0.53.1", "web.", "NOERROR 10.1.0.2"},
			{"127.0.53.1", "WEB.S.", "NOERROR 10.1.0.2"},
			{"127.0.53.1", "db.", "NOERROR 192.0.2."},
			{"127.0.53.2", "db.", "NOERROR 192.0.2."}, // the client isn't on that network
			{"127.0.53.2", "web.", "NOERROR 10.1.0.2"},
		} {
			if got := ask(t, network, c.server, c.name); !strings.HasPrefix(got, c.want) {
				t.Errorf("%s to %s: %s is %s, want %s", network, c.server, c.name, got, c.want)
			}
		}
	}
	n := asked.Load()
	first := ask(t, "udp", "127.0.53.1", "example.org.")
	if again := ask(t, "udp", "127.0.53.1", "Example.ORG."); first != again || asked.Load() != n+1 {
		t.Errorf("%s, then %s: the answer isn't cached", first, again)
	}
	s.Names(&api.Names{Zones: zones()})
	if got := ask(t, "udp", "127.0.53.1", "web."); got != "REFUSED " {
		t.Errorf("to a client on no network: %s", got)
	}
	s.Names(&api.Names{Zones: zones()[1:], Clients: client("s/b")})
	if got := ask(t, "udp", "127.0.53.2", "example.org."); got != "NXDOMAIN " {
		t.Errorf("on an internal network: %s", got)
	}
}

// A network's gateway only gets its address with the first task, which may wait for long, as for its volume.
func TestCheckSkipsAGatewayThatDoesNotExistYet(t *testing.T) {
	file, _ := upstreamFor(t)
	s := serve(t, file)
	all := zones()
	all[1].Gateway = "192.0.2.1" // reserved for documentation, so this machine doesn't have it
	s.Names(&api.Names{Zones: all})
	ask(t, "udp", all[0].Gateway, "web.") // waits until the server listens
	n, err := s.Check(t.Context())
	if n != 1 || err != nil {
		t.Errorf("%d addresses answer: %v", n, err)
	}
}

// A new task gets a virtual address only once its namespace has the rules for it.
func TestHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Server{Logger: slog.New(slog.DiscardHandler)}
		resolve := func(name string) string {
			return summary(s.answer(t.Context(), new(dns.Msg).SetQuestion(name, dns.TypeA), "127.0.0.1", "127.0.53.1"))
		}
		client := &api.NameClient{Address: "127.0.0.1", Networks: []string{"s/a"}, Held: true}
		s.Names(&api.Names{Zones: zones(), Clients: []*api.NameClient{client}})
		if got := resolve("tasks.web."); got != "NOERROR 10.1.0.11" {
			t.Errorf("addresses of tasks aren't held: %s", got)
		}
		answer := make(chan string)
		go func() { answer <- resolve("web.") }()
		select {
		case got := <-answer:
			t.Fatalf("answered at once: %s", got)
		case <-time.After(holdTimeout / 2):
		}
		settled := zones()
		settled[0].Services[0].Virtual = "10.1.0.9"
		client = &api.NameClient{Address: "127.0.0.1", Networks: []string{"s/a"}}
		s.Names(&api.Names{Zones: settled, Clients: []*api.NameClient{client}})
		if got := <-answer; got != "NOERROR 10.1.0.9" {
			t.Errorf("got %s", got)
		}
	})
}

// Otherwise a published port could take it, and would get the queries of the next network.
func TestTheServerHoldsItsSparePortWithoutGateways(t *testing.T) {
	s := &Server{Logger: slog.New(slog.DiscardHandler)}
	ctx, cancel := context.WithCancel(t.Context())
	s.Start(ctx)
	defer s.Run(ctx)
	defer cancel()
	s.ListenOn([]uint32{api.SpareDNSPort})
	if c, err := net.ListenPacket("udp", ":20053"); err == nil {
		c.Close()
		t.Error("the port is free")
	}
}
