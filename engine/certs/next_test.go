package certs

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

const (
	first, second = "https://a.test/directory", "https://b.test/directory"
	host          = "shop.test"
)

var start = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)

func at(after time.Duration) *timestamppb.Timestamp { return timestamppb.New(start.Add(after)) }

// world is the state that a decision is based on.
type world struct {
	tls          string // of the route for host; empty: there is no route
	set          uint32 // command set of the cluster; 0: the first one that has certificates
	email        string
	name         string   // host name of the route; empty: host
	redirected   []string // host names that the route redirects
	dns          bool     // the cluster can change DNS
	issuers      []*api.Issuer
	certificates []*api.Certificate
	tickets      *api.TicketKeys
	lineage      *api.Lineage
}

func (w world) view(t *testing.T) state.View {
	t.Helper()
	s := state.New()
	index := uint64(0)
	apply := func(c *api.Command) {
		t.Helper()
		index++
		c.Time, c.Version = at(0), state.CommandSet
		if r := s.Apply(index, c); r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	apply(&api.Command{Kind: &api.Command_PutCluster{PutCluster: &api.Cluster{
		Id: "c", Version: cmp.Or(w.set, certificatesSince), Lineage: w.lineage,
	}}})
	if w.tls != "" {
		svc := &api.ServiceSpec{Name: "web", Mode: api.ModeReplicated, Task: &api.TaskSpec{Image: "v1"}}
		svc.Routes = []*api.RouteSpec{{Host: cmp.Or(w.name, host), Path: "/", Tls: w.tls, RedirectFrom: w.redirected}}
		apply(&api.Command{Kind: &api.Command_PutRelease{PutRelease: &api.PutRelease{
			Release: &api.Release{
				Stack: "shop", Spec: &api.StackSpec{Name: "shop", Services: []*api.ServiceSpec{svc}},
			},
			Versions: map[string]string{"web": "v1"},
		}}})
	}
	settings := &api.RouteSettings{
		Email: w.email, Directories: []*api.AcmeDirectory{{Url: first}, {Url: second}},
	}
	if w.dns {
		settings.Dns = &api.DnsSettings{Exec: "/bin/hook"}
	}
	apply(&api.Command{Kind: &api.Command_PutRouteSettings{PutRouteSettings: settings}})
	for _, i := range w.issuers {
		apply(&api.Command{Kind: &api.Command_Certify{Certify: &api.Certify{Issuer: i}}})
	}
	if w.tickets != nil {
		apply(&api.Command{Kind: &api.Command_PutTicketKeys{PutTicketKeys: w.tickets}})
	}
	for _, c := range w.certificates {
		apply(&api.Command{Kind: &api.Command_Certify{Certify: &api.Certify{Certificate: c}}})
	}
	return s.View()
}

// text returns a plan in one line.
func text(p Plan) string {
	kinds := map[Kind]string{
		Create: "create", Register: "register", Sign: "sign", Order: "order", Complete: "complete",
		Publish: "publish", Await: "await", Withdraw: "withdraw", Rotate: "rotate", Accept: "accept",
	}
	var all []string
	for _, c := range p.Changes {
		switch {
		case c.Remove:
			all = append(all, "remove "+c.Certificate.Name)
		case c.Certificate.UnusedSince != nil:
			all = append(all, "unused "+c.Certificate.Name)
		default:
			all = append(all, "used "+c.Certificate.Name)
		}
	}
	for _, s := range p.Steps {
		all = append(all, strings.Join(strings.Fields(kinds[s.Kind]+" "+CA(s.Issuer)+" "+s.Name), " "))
	}
	if !p.Wake.IsZero() {
		all = append(all, "wake "+p.Wake.Sub(start).String())
	}
	return strings.Join(all, ", ")
}

func TestNext(t *testing.T) {
	account := func(id string) *api.Issuer { return &api.Issuer{Id: id, Account: "1"} }
	accounts := []*api.Issuer{account(first), account(second)}
	failed := func(issuer string, retry time.Duration) *api.CertificateFailure {
		return &api.CertificateFailure{Issuer: issuer, At: at(0), RetryAt: at(retry)}
	}
	order := &api.CertificateOrder{Issuer: first, Url: "1", Token: "t", CreatedAt: at(0)}
	ordered := func(failures ...*api.CertificateFailure) []*api.Certificate {
		return []*api.Certificate{{Name: host, Order: order, Failures: failures}}
	}
	issued := func(by string, unused *timestamppb.Timestamp) []*api.Certificate {
		return []*api.Certificate{{
			Name: host, Chain: [][]byte{{1}}, Issuer: by, RenewsAt: at(time.Hour), ExpiresAt: at(2 * time.Hour),
			UnusedSince: unused,
		}}
	}
	for name, tc := range map[string]struct {
		world
		after   time.Duration
		applied uint64 // 0: everything
		want    string
	}{
		"no route":      {world: world{}},
		"no TLS":        {world: world{tls: api.TLSOff}},
		"own":           {world: world{tls: api.TLSSecret}},
		"older engines": {world: world{tls: api.TLSAcme, set: 4}},

		"signed by a clock that was ahead": {
			world: world{
				tls: api.TLSInternal, issuers: []*api.Issuer{{Id: api.TLSInternal}},
				certificates: issued(api.TLSInternal, nil),
			},
			after: -InternalLife, want: "sign " + CA(api.TLSInternal) + " shop.test",
		},
		"failed while the clock was ahead": {
			world: world{tls: api.TLSAcme, issuers: accounts, certificates: []*api.Certificate{
				{Name: host, Failures: []*api.CertificateFailure{failed(first, time.Minute)}},
			}},
			after: -48 * time.Hour, want: "order a.test shop.test",
		},

		"no key":     {world: world{tls: api.TLSAcme}, want: "create a.test"},
		"no account": {world: world{tls: api.TLSAcme, issuers: []*api.Issuer{{Id: first}}}, want: "register a.test"},
		"account":    {world: world{tls: api.TLSAcme, issuers: accounts}, want: "order a.test shop.test"},
		"refused account": {world: world{tls: api.TLSAcme, issuers: []*api.Issuer{
			{Id: first, Failure: failed(first, time.Minute)}, account(second)}},
			want: "order b.test shop.test, wake 1m0s"},
		"other contact": {world: world{email: "ops@a.test", issuers: accounts[:1]}, want: "register a.test"},

		"own CA": {world: world{tls: api.TLSInternal}, want: "create the cluster's own CA"},
		"own key": {world: world{tls: api.TLSInternal, issuers: []*api.Issuer{{Id: api.TLSInternal}}},
			want: "sign the cluster's own CA shop.test"},

		"nodes don't answer yet": {world: world{tls: api.TLSAcme, issuers: accounts, certificates: ordered()},
			applied: 3, want: "wake 250ms"},
		"a node never answers": {world: world{tls: api.TLSAcme, issuers: accounts, certificates: ordered()},
			applied: 3, after: time.Minute, want: "accept a.test shop.test"},
		"nodes answer": {world: world{tls: api.TLSAcme, issuers: accounts, certificates: ordered()},
			want: "accept a.test shop.test"},
		"accepted": {world: world{tls: api.TLSAcme, issuers: accounts,
			certificates: []*api.Certificate{Accepted(ordered()[0], start)}},
			applied: 3, want: "complete a.test shop.test"},
		"validated for an earlier order": {world: world{tls: api.TLSAcme, issuers: accounts,
			certificates: []*api.Certificate{Ordered(ordered()[0], &api.CertificateOrder{Issuer: first}, start)}},
			applied: 3, want: "complete a.test shop.test"},
		"slow CA": {world: world{tls: api.TLSAcme, issuers: accounts, certificates: ordered()},
			after: time.Hour, want: "order a.test shop.test"},
		"first CA failed": {world: world{tls: api.TLSAcme, issuers: accounts, certificates: []*api.Certificate{
			{Name: host, Failures: []*api.CertificateFailure{failed(first, time.Hour)}}}},
			want: "order b.test shop.test, wake 1h0m0s"},
		"first CA failed during an order": {world: world{tls: api.TLSAcme, issuers: accounts,
			certificates: ordered(failed(first, time.Hour))}, want: "order b.test shop.test, wake 1h0m0s"},
		"the order continues": {world: world{tls: api.TLSAcme, issuers: accounts,
			certificates: ordered(failed(first, time.Minute))}, after: time.Minute, want: "accept a.test shop.test"},
		"all CAs failed": {world: world{tls: api.TLSAcme, issuers: accounts, certificates: []*api.Certificate{
			{Name: host, Failures: []*api.CertificateFailure{failed(first, time.Hour), failed(second, time.Minute)}}}},
			want: "wake 1m0s"},

		"valid": {world: world{tls: api.TLSAcme, issuers: accounts, certificates: issued(second, nil)},
			want: "wake 1h0m0s"},
		"due": {world: world{tls: api.TLSAcme, issuers: accounts, certificates: issued(second, nil)},
			after: time.Hour, want: "order a.test shop.test"},
		"of a CA that isn't used any more": {world: world{tls: api.TLSAcme, issuers: accounts,
			certificates: issued("https://staging.test", nil)}, want: "order a.test shop.test"},

		"unused": {world: world{certificates: issued(first, nil)}, want: "unused shop.test"},
		"long unused": {world: world{certificates: issued(first, at(0))}, after: 48 * time.Hour,
			want: "remove shop.test"},
		"soon removed": {world: world{certificates: issued(first, at(0))}, want: "wake 48h0m0s"},
		"used again": {world: world{tls: api.TLSAcme, issuers: accounts, certificates: issued(first, at(0))},
			want: "used shop.test"},
		"unused, costs nothing": {world: world{certificates: issued(api.TLSInternal, nil)}, want: "remove shop.test"},
		"unused order":          {world: world{certificates: ordered()}, want: "remove shop.test"},
	} {
		if tc.applied == 0 {
			tc.applied = state.Everywhere.Applied
		}
		if got := text(Next(tc.view(t), tc.applied, start.Add(tc.after))); got != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}

// Failed attempts stay below Let's Encrypt's limit of 5 an hour, and don't stop.
func TestBackoff(t *testing.T) {
	c, now, inHour := &api.Certificate{Name: host}, start, 0
	for n := 1; n < 100; n++ {
		if now.Before(start.Add(time.Hour)) {
			inHour++
		}
		c = Failed(c, first, &Problem{Reason: fmt.Sprint(n)}, now)
		now = c.Failures[0].RetryAt.AsTime()
	}
	if len(c.Failures) != 1 || c.Failures[0].Count != 99 || inHour > 5 || now.After(start.Add(25*24*time.Hour)) {
		t.Errorf("%d attempts in the first hour, the 100th at %s: %v", inHour, now, c.Failures)
	}
	limited := Failed(c, second, &Problem{Reason: "limit", RetryAfter: 30 * time.Hour}, start)
	if len(limited.Failures) != 2 || !limited.Failures[1].RetryAt.AsTime().Equal(start.Add(30*time.Hour)) {
		t.Errorf("after a rate limit: %v", limited.Failures)
	}
}

// The other type of challenge is used after a CA couldn't reach the cluster, and only then.
func TestChallenges(t *testing.T) {
	c := &api.Certificate{Name: host, Order: &api.CertificateOrder{Url: "1"}}
	if next := Failed(c, first, &Problem{}, start); next.Challenge != "" || next.Order == nil {
		t.Errorf("after an outage: %v", next)
	}
	var all []string
	for range 3 {
		c = Failed(c, first, &Problem{EndsOrder: true, ChallengeFailed: true}, start)
		all = append(all, c.Challenge)
	}
	if want := []string{api.ChallengeALPN, "", api.ChallengeALPN}; !slices.Equal(all, want) ||
		c.Order != nil {
		t.Errorf("got %v, want %v; %v", all, want, c)
	}
}

// Names whose certificates were issued together are renewed at different times, after 62 to 67 % of their lives.
func TestRenewalIsSpread(t *testing.T) {
	const life = 90 * 24 * time.Hour
	seen := map[time.Time]bool{}
	for i := range 100 {
		at := defaultRenewal(fmt.Sprintf("n%d.test", i), start, start.Add(life))
		if part := float64(at.Sub(start)) / float64(life); part < 0.61 || part > 0.67 {
			t.Errorf("renewed after %.2f of its life", part)
		}
		seen[at] = true
	}
	if len(seen) < 90 {
		t.Errorf("only %d different times", len(seen))
	}
}

func TestStatus(t *testing.T) {
	failure := &api.CertificateFailure{Issuer: first, Reason: "DNS problem", At: at(0), RetryAt: at(time.Minute)}
	other := &api.CertificateFailure{Issuer: second, Reason: "down", At: at(time.Second), RetryAt: at(time.Hour)}
	accounts := []*api.Issuer{{Id: first, Account: "1"}, {Id: second, Account: "1"}}
	chain := [][]byte{{1}}
	for name, tc := range map[string]struct {
		c    *api.Certificate
		want string
	}{
		"new": {nil, "pending: to be issued by a.test"},
		"ordered": {&api.Certificate{Order: &api.CertificateOrder{Issuer: first, Token: "t", CreatedAt: at(0)}},
			"pending: a.test verifies that this cluster serves the name"},
		"valid":   {&api.Certificate{Chain: chain, ExpiresAt: at(time.Hour)}, "valid"},
		"expired": {&api.Certificate{Chain: chain, ExpiresAt: at(-time.Hour)}, "pending: to be issued by a.test"},
		"failing": {&api.Certificate{Failures: []*api.CertificateFailure{failure, other}},
			"failing: b.test: down, again in 1m0s"},
		"failing at one CA": {&api.Certificate{Chain: chain, ExpiresAt: at(time.Hour),
			Failures: []*api.CertificateFailure{failure}}, "failing: a.test: DNS problem"},
		"ordered after a failure": {&api.Certificate{Chain: chain, ExpiresAt: at(time.Hour),
			Order:    &api.CertificateOrder{Issuer: second, CreatedAt: at(time.Minute)},
			Failures: []*api.CertificateFailure{failure}}, "valid"},
	} {
		w := world{tls: api.TLSAcme, issuers: accounts}
		if tc.c != nil {
			tc.c.Name = host
			w.certificates = []*api.Certificate{tc.c}
		}
		s := Statuses(w.view(t), start)[host]
		got := s.State
		if s.Reason != "" {
			got += ": " + s.Reason
		}
		if s.RetryAt != nil {
			got += ", again in " + s.RetryAt.AsTime().Sub(start).String()
		}
		if got != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}

func TestARehearsalAsksNoCA(t *testing.T) {
	for _, rehearsal := range []bool{false, true} {
		w := world{
			tls: api.TLSAcme, set: state.CommandSet, email: "a@b.test", lineage: &api.Lineage{Rehearsal: rehearsal},
			issuers: []*api.Issuer{{Id: first, Key: []byte{1}, Account: "1"}},
		}
		steps := Next(w.view(t), 0, start).Steps
		for _, kind := range []Kind{Order, Register} {
			if slices.ContainsFunc(steps, func(s Step) bool { return s.Kind == kind }) == rehearsal {
				t.Errorf("rehearsal %t: steps %v", rehearsal, steps)
			}
		}
	}
}
