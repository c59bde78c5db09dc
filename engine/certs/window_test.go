package certs

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"fmt"
	"math/big"
	"testing"
	"time"

	"orch/engine/api"
)

const day = 24 * time.Hour

// certified returns the row of a name with a certificate for 90 days.
func certified(t *testing.T, name string) *api.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	leaf := &x509.Certificate{
		SerialNumber: big.NewInt(1), DNSNames: []string{name}, NotBefore: start, NotAfter: start.Add(90 * day),
	}
	der, err := x509.CreateCertificate(rand.Reader, leaf, leaf, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	c, err := Issued(&api.Certificate{Name: name}, first, [][]byte{der}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// A certificate is renewed within the window that its CA suggests, unless that makes no sense or is risky.
func TestSuggested(t *testing.T) {
	for name, tc := range map[string]struct {
		from, until time.Duration
		least, most time.Duration // 0: nothing changes
		early       bool
	}{
		"as usual":                            {59 * day, 61 * day, 59 * day, 61 * day, false},
		"earlier":                             {10 * day, 11 * day, 10 * day, 11 * day, true},
		"now":                                 {-2 * time.Hour, -time.Hour, -2 * time.Hour, -time.Hour, true},
		"shortly before the end":              {88 * day, 89 * day, 75 * day, 75 * day, false},
		"mostly too late":                     {50 * day, 90 * day, 50 * day, 75 * day, false},
		"after the end":                       {91 * day, 92 * day, 0, 0, false},
		"it ends before it starts":            {61 * day, 59 * day, 0, 0, false},
		"no time at all":                      {60 * day, 60 * day, 0, 0, false},
		"long before there was a certificate": {-1000 * day, 60 * day, 0, 0, false},
	} {
		c := certified(t, host)
		w := Window{From: start.Add(tc.from), Until: start.Add(tc.until), Explanation: "https://a.test/why"}
		next := Suggested(c, w)
		if tc.most == 0 && tc.least == 0 {
			if next != nil {
				t.Errorf("%s: %v", name, next)
			}
			continue
		}
		if got := next.GetRenewsAt().AsTime().Sub(start); got < tc.least || got > tc.most ||
			next.GetRenewsEarly() != tc.early || next.GetExplanation() != w.Explanation {
			t.Errorf("%s: after %s, early: %t", name, got, next.GetRenewsEarly())
		}
		if again := Suggested(next, w); again != nil {
			t.Errorf("%s: the same suggestion changes %v", name, again)
		}
	}
	missing := Suggested(certified(t, host), Window{})
	strange := Suggested(certified(t, host), Window{start, start.Add(day), "javascript:alert(1)"})
	if missing != nil || strange == nil || strange.Explanation != "" {
		t.Errorf("without a window %v; with a strange URL %v", missing, strange)
	}
}

// A suggestion decides when the next order is due, and operators see it.
func TestSuggestionIsFollowed(t *testing.T) {
	accounts := []*api.Issuer{{Id: first, Account: "1"}, {Id: second, Account: "1"}}
	c := Suggested(certified(t, host), Window{start.Add(day), start.Add(day + time.Second), "https://a.test/why"})
	v := world{tls: api.TLSAcme, issuers: accounts, certificates: []*api.Certificate{c}}.view(t)
	for after, want := range map[time.Duration]string{0: "wake 24h0m0s", day: "order a.test shop.test"} {
		if got := text(Next(v, 0, start.Add(after))); got != want {
			t.Errorf("after %s: %q, want %q", after, got, want)
		}
	}
	s := Statuses(v, start)[host]
	if !s.RenewsEarly || s.Explanation != "https://a.test/why" || !s.RenewsAt.AsTime().Equal(start.Add(day)) {
		t.Errorf("status %v", s)
	}
}

// CAs are asked about each certificate within 6 h, spread over that time, and then after the pause that they ask for.
func TestAsks(t *testing.T) {
	w := world{tls: api.TLSAcme}
	var names []string
	for i := range 50 {
		names = append(names, fmt.Sprintf("n%d.test", i))
	}
	w.name, w.redirected = names[0], names[1:]
	for _, n := range names {
		w.certificates = append(w.certificates, certified(t, n))
	}
	w.certificates[7].Issuer = api.TLSInternal
	w.certificates[8].Chain = nil
	v, asks, seen, now := w.view(t), PollSchedule{}, map[string]time.Time{}, start.Add(time.Hour)
	for range 48 {
		name, at := asks.Next(v, now)
		if _, when := (PollSchedule{}).Next(v, at); !when.Equal(at) {
			t.Errorf("another leader would not ask for %s at %s, but at %s", name, at, when)
		}
		if !seen[name].IsZero() || at.Before(now) || at.After(start.Add(7*time.Hour)) {
			t.Fatalf("%s at %s, after %s", name, at, seen[name])
		}
		seen[name], now = at, at
		asks.NotePoll(name, 0, now)
	}
	if spread := now.Sub(start.Add(time.Hour)); spread < 4*time.Hour || !seen[names[7]].IsZero() {
		t.Errorf("all were asked within %s: %v", spread, seen)
	}
	for pause, want := range map[time.Duration]time.Duration{
		0: 6 * time.Hour, time.Minute: 6 * time.Hour, 12 * time.Hour: 12 * time.Hour, 30 * day: day,
	} {
		asks := PollSchedule{}
		if asks.NotePoll(host, pause, start); asks[host].Sub(start) != want {
			t.Errorf("Retry-After %s: again after %s, want %s", pause, asks[host].Sub(start), want)
		}
	}
	if name, _ := asks.Next(world{}.view(t), now); name != "" || len(asks) > 0 {
		t.Errorf("without routes: %q, %v", name, asks)
	}
}
