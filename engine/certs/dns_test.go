package certs

import (
	"errors"
	"slices"
	"testing"
	"time"

	"orch/engine/api"
)

const wildcard = "*.shop.test"

// The steps to a certificate that is proven by DNS, and those that remove what it needed.
func TestNextByDNS(t *testing.T) {
	accounts := []*api.Issuer{{Id: first, Account: "1"}, {Id: second, Account: "1"}}
	row := func(change func(*api.Certificate)) []*api.Certificate {
		c := Ordered(&api.Certificate{Name: wildcard}, &api.CertificateOrder{
			Issuer: first, Url: "1", Token: "t", Authorization: "t.key", Challenge: api.ChallengeDNS,
		}, start)
		change(c)
		return []*api.Certificate{c}
	}
	ended := func(c *api.Certificate) { c.Order = nil }
	stuck := func(c *api.Certificate) {
		c.Order, c.Records[0].Failure = nil, &api.CertificateFailure{Count: 1, RetryAt: at(time.Minute)}
	}
	for name, tc := range map[string]struct {
		rows   []*api.Certificate
		unused bool // no route has the name
		fixed  bool // the cluster can't change DNS
		want   string
	}{
		"not possible": {fixed: true},
		"new":          {want: "order a.test *.shop.test"},
		"ordered":      {rows: row(func(*api.Certificate) {}), want: "publish a.test *.shop.test"},
		"published": {rows: row(func(c *api.Certificate) { c.Order.PublishedAt = at(0) }),
			want: "await a.test *.shop.test"},
		"visible": {rows: row(func(c *api.Certificate) { c.Order.PublishedAt, c.Order.Visible = at(0), true }),
			want: "accept a.test *.shop.test"},
		"ended":               {rows: row(ended), want: "withdraw *.shop.test"},
		"can't be removed":    {rows: row(stuck), want: "order a.test *.shop.test, wake 1m0s"},
		"unused":              {rows: row(func(*api.Certificate) {}), unused: true, want: "unused *.shop.test"},
		"unused, ended":       {rows: row(ended), unused: true, want: "withdraw *.shop.test"},
		"unused, not removed": {rows: row(stuck), unused: true, want: "unused *.shop.test, wake 1m0s"},
		"unused, tried before": {unused: true, want: "wake 1m0s", rows: row(func(c *api.Certificate) {
			stuck(c)
			c.UnusedSince = at(0)
		})},
		"not removed while the clock was ahead": {want: "withdraw *.shop.test", rows: row(func(c *api.Certificate) {
			ended(c)
			c.Records[0].Failure = &api.CertificateFailure{At: at(48 * time.Hour), RetryAt: at(49 * time.Hour)}
		})},
		"unused, removed": {unused: true, want: "remove *.shop.test",
			rows: row(func(c *api.Certificate) { c.Order, c.Records, c.UnusedSince = nil, nil, at(0) })},
	} {
		w := world{tls: api.TLSAcme, name: wildcard, dns: !tc.fixed, issuers: accounts, certificates: tc.rows}
		if tc.unused {
			w.tls = ""
		}
		// The nodes' epoch doesn't matter: none of them answers.
		if got := text(Next(w.view(t), 0, start)); got != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}

// DNS is tried first if the cluster can change it, and then the ports. Wildcards have no other way.
func TestChallengesByDNS(t *testing.T) {
	with := &api.RouteSettings{Dns: &api.DnsSettings{Exec: "/bin/hook"}}
	c, used := &api.Certificate{Name: host}, []string(nil)
	for range 4 {
		all := Challenges(with, host, c)
		used = append(used, all[0])
		c.Order = &api.CertificateOrder{Challenge: all[0]}
		c = Failed(c, first, &Problem{EndsOrder: true, ChallengeFailed: true}, start)
		if len(all) != 3 || c.Order != nil {
			t.Errorf("%v, then %v", all, c)
		}
	}
	want := []string{api.ChallengeDNS, api.ChallengeHTTP, api.ChallengeALPN, api.ChallengeDNS}
	if !slices.Equal(used, want) {
		t.Errorf("got %v, want %v", used, want)
	}
	c.Challenge = api.ChallengeALPN
	if got := Challenges(with, wildcard, c); !slices.Equal(got, []string{api.ChallengeDNS}) {
		t.Errorf("a wildcard uses %v", got)
	}
	if got := Challenges(nil, host, c); !slices.Equal(got, []string{api.ChallengeALPN, api.ChallengeHTTP}) {
		t.Errorf("without DNS: %v", got)
	}
}

// The value is that of RFC 8555, section 8.4. A wildcard and its domain share a name, and have a value each.
func TestRecord(t *testing.T) {
	o := &api.CertificateOrder{Authorization: "token.thumbprint", Challenge: api.ChallengeDNS}
	for _, name := range []string{"shop.test", wildcard} {
		r := Record(name, o)
		if r.Name != "_acme-challenge.shop.test." || r.Value != "61rBZ_4knHblO0MNoxFsXZ_eTFUHum0B6IVRbhvUn5I" {
			t.Errorf("%s: %v", name, r)
		}
	}
	if r := Record(host, &api.CertificateOrder{Challenge: api.ChallengeHTTP}); r != nil {
		t.Errorf("answered by nodes: %v", r)
	}
}

// The CA waits for the servers of the zone, but not for ever; and a record that can't be removed is given up.
func TestBounds(t *testing.T) {
	c := &api.Certificate{Name: wildcard, Order: &api.CertificateOrder{PublishedAt: at(0)}}
	for _, tc := range []struct {
		propagation Propagation
		after       time.Duration
		goes        bool
	}{
		{Propagated, 0, true}, {Propagating, 4 * time.Minute, false}, {Propagating, 5 * time.Minute, true},
		{ZoneUnreachable, 20 * time.Second, false}, {ZoneUnreachable, 30 * time.Second, true},
	} {
		goes := !AwaitsRecord(c.Order, tc.propagation, start.Add(tc.after))
		if goes != tc.goes || !Awaited(c).Order.Visible {
			t.Errorf("%+v: %v", tc, goes)
		}
	}
	r := &api.DnsRecord{Name: "n", Value: "v"}
	c, now := &api.Certificate{Name: wildcard, Records: []*api.DnsRecord{r, {Name: "n", Value: "w"}}}, start
	for n := 1; ; n++ {
		next, abandoned := Withdrawn(c, r, errors.New("refused"), now)
		if abandoned {
			if n < 5 || now.Sub(start) > 48*time.Hour || len(next.Records) != 1 {
				t.Errorf("given up after %d attempts in %s: %v", n, now.Sub(start), next)
			}
			break
		}
		c, now = next, next.Records[0].Failure.RetryAt.AsTime()
	}
	if next, abandoned := Withdrawn(c, r, nil, now); abandoned || len(next.Records) != 1 {
		t.Errorf("removed: %v", next)
	}
}

func TestStatusByDNS(t *testing.T) {
	row := Ordered(&api.Certificate{Name: wildcard},
		&api.CertificateOrder{Issuer: first, Token: "t", Challenge: api.ChallengeDNS}, start)
	published := Published(row, start)
	old := &api.Certificate{Name: wildcard, Chain: [][]byte{{1}}, RenewsAt: at(0), ExpiresAt: at(time.Hour)}
	for name, tc := range map[string]struct {
		c     *api.Certificate
		fixed bool
		want  string
	}{
		"not possible": {nil, true, `CAs verify a "*" by DNS, which the cluster can't change yet: ` +
			"`orch route settings` with --dns-server or --dns-exec"},
		"no renewal": {old, true, `CAs verify a "*" by DNS, which the cluster can't change yet: ` +
			"`orch route settings` with --dns-server or --dns-exec"},
		"ordered": {row, false, "creating the TXT record _acme-challenge.shop.test."},
		"published": {published, false,
			"waiting until all servers of the zone have its TXT record _acme-challenge.shop.test."},
		"visible": {Awaited(published), false,
			"a.test verifies that this cluster serves the name"},
	} {
		w := world{tls: api.TLSAcme, name: wildcard, dns: !tc.fixed, issuers: []*api.Issuer{{Id: first, Account: "1"}}}
		if tc.c != nil {
			w.certificates = []*api.Certificate{tc.c}
		}
		if s := Statuses(w.view(t), start)[wildcard]; s.Reason != tc.want || s.State != api.CertificatePending {
			t.Errorf("%s: %s: %q, want %q", name, s.State, s.Reason, tc.want)
		}
	}
}
