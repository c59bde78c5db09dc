package rules

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"orch/engine/api"
)

// signer is a CA of a test.
type signer struct {
	*x509.Certificate
	key *ecdsa.PrivateKey
}

// sign returns a certificate by a CA, or by itself if that is nil.
func sign(t *testing.T, by *signer, name string, change func(*x509.Certificate)) *signer {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	c := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name},
		NotBefore: now.Add(-time.Hour), NotAfter: now.Add(time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if change != nil {
		change(c)
	}
	if by == nil {
		by = &signer{c, key}
	}
	der, err := x509.CreateCertificate(rand.Reader, c, by.Certificate, key.Public(), by.key)
	if err == nil {
		c, err = x509.ParseCertificate(der)
	}
	if err != nil {
		t.Fatal(err)
	}
	return &signer{c, key}
}

func asCA(c *x509.Certificate) {
	c.IsCA, c.BasicConstraintsValid, c.ExtKeyUsage, c.KeyUsage = true, true, nil, x509.KeyUsageCertSign
	c.NotAfter = c.NotAfter.Add(time.Hour)
}

// Only a valid certificate for clients, of the rule's own CAs, admits a request.
func TestClientCertificates(t *testing.T) {
	ours, theirs := sign(t, nil, "ours", asCA), sign(t, nil, "theirs", asCA)
	between := sign(t, ours, "between", asCA)
	all := tableOf([]*api.Rule{
		{Host: "a.test", Path: "/", Certified: true, ClientCas: [][]byte{ours.Raw}},
		{Host: "a.test", Path: "/open"},
		{Host: "b.test", Path: "/", Certified: true, ClientCas: [][]byte{theirs.Raw, ours.Raw}},
		{Host: "broken.test", Path: "/", Certified: true, ClientCas: [][]byte{[]byte("x")}},
		{Host: "empty.test", Path: "/", Certified: true},
		{Host: "open.test", Path: "/"},
		{Host: "*.wild.test", Path: "/", Certified: true, ClientCas: [][]byte{ours.Raw}},
		{Host: "part.wild.test", Path: "/part"},
		{Host: "www.test", Path: "/", Redirect: "https://a.test"},
	})
	good := sign(t, ours, "ann", nil)
	chain := func(all ...*signer) (out []*x509.Certificate) {
		for _, s := range all {
			out = append(out, s.Certificate)
		}
		return out
	}
	bare := sign(t, ours, "bare", func(c *x509.Certificate) { c.ExtKeyUsage = nil })
	old := sign(t, ours, "old", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) })
	early := sign(t, ours, "early", func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Minute) })
	server := sign(t, ours, "server", func(c *x509.Certificate) {
		c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	})
	bob, eve, self := sign(t, between, "bob", nil), sign(t, theirs, "eve", nil), sign(t, nil, "self", nil)
	const other, none = "403 the client certificate is of another CA, ", "403 this needs a client certificate, and the "
	for _, c := range []struct {
		asked, request string
		chain          []*x509.Certificate
		want           string
	}{
		{"a.test", "a.test /", chain(good), "forward"},
		{"A.TEST.", "a.test:8443 /", chain(good), "forward"},
		{"a.test", "a.test /", chain(bob, between), "forward"},
		{"a.test", "a.test /", chain(bare), "forward"},
		{"a.test", "a.test /open", nil, "forward"},
		{"a.test", "a.test /open/../x", nil, none + "client sent none"},
		{"a.test", "a.test /", chain(bob), other + `"CN=between"`},
		{"a.test", "a.test /", chain(eve), other + `"CN=theirs"`},
		{"a.test", "a.test /", chain(self, good), other + `"CN=self"`},
		{"a.test", "a.test /", chain(old), "403 the client certificate has expired on 20"},
		{"a.test", "a.test /", chain(early), "403 the client certificate is not valid before 20"},
		{"a.test", "a.test /", chain(server), "403 the certificate is not for clients"},
		{"broken.test", "broken.test /", chain(good), "403 nobody is admitted here"},
		{"empty.test", "empty.test /", chain(good), "403 nobody is admitted here"},
		{"x.wild.test", "x.wild.test /", chain(good), "forward"},
		{"part.wild.test", "part.wild.test /part", nil, "forward"},
		{"part.wild.test", "part.wild.test /", nil, none + "client sent none"},
		{"www.test", "www.test /", nil, "308 moved"},

		// The handshake was for another name.
		{"open.test", "a.test /", nil, "421 this needs a client certificate"},
		{"", "a.test /", nil, "421 this needs a client certificate"},
		{"a.test", "b.test /", chain(good), "forward"}, // b.test has its CA, too
		{"a.test", "b.test /", nil, "421 this needs a client certificate"},
		{"b.test", "a.test /", chain(eve), "421 this needs a client certificate"},
	} {
		var peer *Peer
		if q := all.CertificateRequest(c.asked); q != nil {
			peer = q.NewPeer(c.chain)
		}
		host, target, _ := strings.Cut(c.request, " ")
		rule := all.Find([]byte(host), []byte(target))
		for range 2 { // the second time from memory
			got := "forward"
			q := &Request{Secure: true, Host: []byte(host), Target: []byte(target), Peer: peer}
			if a := rule.Answer(q); a != nil {
				got = fmt.Sprint(a.Status, " ", a.Text)
			}
			if !strings.HasPrefix(got, c.want) {
				t.Errorf("asked for %s, %s: %s, want %s", c.asked, c.request, got, c.want)
			}
		}
	}
	open, peer := all.Find([]byte("a.test"), []byte("/open")), all.CertificateRequest("a.test").NewPeer(chain(good))
	if line := open.Certificate(peer); line != nil {
		t.Errorf("a task whose rule verifies no certificate gets %s", line)
	}
}

// A connection may outlive the certificate that it was made with.
func TestCertificateExpiresDuringConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := sign(t, nil, "ca", asCA)
		rule := tableOf([]*api.Rule{{Host: "a.test", Path: "/", Certified: true, ClientCas: [][]byte{ca.Raw}}})
		q := &Request{Host: []byte("a.test"), Target: []byte("/")}
		q.Peer = rule.CertificateRequest("a.test").NewPeer([]*x509.Certificate{sign(t, ca, "ann", nil).Certificate})
		for i, want := range []bool{true, true, false} {
			if a := rule.Find(q.Host, q.Target).Answer(q); (a == nil) != want {
				t.Errorf("request %d: %v", i, a)
			}
			time.Sleep(45 * time.Minute)
		}
	})
}

// The most exact name decides who terminates TLS. A request that comes by another connection goes nowhere.
func TestPassthrough(t *testing.T) {
	all := tableOf([]*api.Rule{
		{Host: "db.test", Path: "/", Passthrough: true, Allow: []string{"10.0.0.0/8"}},
		{Host: "*.db.test", Path: "/", Passthrough: true},
		{Host: "web.db.test", Path: "/api"},
		{Host: "*.web.test", Path: "/"},
		{Host: "own.web.test", Path: "/", Passthrough: true},
	})
	for name, want := range map[string]int{
		"db.test": 0, "DB.test.": 0, "a.db.test": 1, "web.db.test": -1, "x.web.test": -1, "own.web.test": 4,
		"a.b.db.test": -1, "other.test": -1, "": -1,
	} {
		got := -1
		if r := all.Passthrough(name); r != nil {
			got = r.Index
		}
		if got != want {
			t.Errorf("%q: rule %d, want %d", name, got, want)
		}
	}
	if db := all.Passthrough("db.test"); !db.Admits("10.1.1.1") || db.Admits("11.1.1.1") {
		t.Error("allow doesn't decide who may connect")
	}
	for request, want := range map[string]string{
		"a.db.test /": "421", "web.db.test /api": "forward", "web.db.test /": "no rule", "own.web.test /": "421",
	} {
		host, target, _ := strings.Cut(request, " ")
		q, got := &Request{Host: []byte(host), Target: []byte(target), Secure: true}, "forward"
		if r := all.Find(q.Host, q.Target); r == nil {
			got = "no rule"
		} else if a := r.Answer(q); a != nil {
			got = fmt.Sprint(a.Status)
		}
		if got != want {
			t.Errorf("%s: %s, want %s", request, got, want)
		}
	}
}
