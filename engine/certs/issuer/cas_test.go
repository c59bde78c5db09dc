package issuer_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/certs"
	"orch/engine/certs/acme"
	"orch/engine/certs/acme/testca"
	"orch/engine/certs/dns01"
	"orch/engine/certs/issuer"
	"orch/engine/security/seal"
	"orch/engine/state"
)

// node answers challenges from the rows of certificates, as nodes of a cluster do.
type node struct {
	httpPort, httpsPort int
	closed              atomic.Bool                   // its HTTP port
	gate                atomic.Pointer[chan struct{}] // responses over HTTP wait until it is closed
	state               atomic.Pointer[issuer.Memory]
}

// pending returns the key authorization of a pending challenge, given by host name or token.
func (n *node) pending(name, token string) (authorization string) {
	for _, c := range n.state.Load().View().Certificates() {
		if o := c.Order; o != nil && (c.Name == name || o.Token == token) {
			return o.Authorization
		}
	}
	return ""
}

func startNode(t *testing.T) *node {
	n := &node{}
	plain := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if gate := n.gate.Load(); gate != nil {
			<-*gate
		}
		token, _ := strings.CutPrefix(r.URL.Path, "/.well-known/acme-challenge/")
		if answer := n.pending("", token); answer != "" && !n.closed.Load() {
			fmt.Fprint(w, answer)
			return
		}
		http.NotFound(w, r)
	}))
	t.Cleanup(plain.Close)
	secure := httptest.NewUnstartedServer(nil)
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.TLS = &tls.Config{NextProtos: []string{"acme-tls/1"}, GetCertificate: n.prove}
	secure.StartTLS()
	t.Cleanup(secure.Close)
	n.httpPort = plain.Listener.Addr().(*net.TCPAddr).Port
	n.httpsPort = secure.Listener.Addr().(*net.TCPAddr).Port
	return n
}

// prove returns the certificate that answers a challenge of type tls-alpn-01 (RFC 8737).
func (n *node) prove(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	sum := sha256.Sum256([]byte(n.pending(hello.ServerName, "")))
	value, err := asn1.Marshal(sum[:])
	if err != nil {
		return nil, err
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		SerialNumber: big.NewInt(1), DNSNames: []string{hello.ServerName}, NotAfter: time.Now().Add(time.Hour),
		ExtraExtensions: []pkix.Extension{{
			Id: asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 1, 31}, Critical: true, Value: value,
		}},
	}, &x509.Certificate{}, &key.PublicKey, key)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
}

// waiter returns a function that waits until a condition holds for the row of a host name, and returns the row.
func waiter(t *testing.T, m *issuer.Memory, name string) func(string, func(*api.Certificate) bool) *api.Certificate {
	news := m.News()
	return func(what string, is func(*api.Certificate) bool) *api.Certificate {
		t.Helper()
		timeout := time.After(time.Minute)
		for {
			if c := m.View().Certificate(name); is(c) {
				return c
			}
			select {
			case <-news:
			case <-timeout:
				t.Fatalf("%s: %v\n%v", what, m.View().Certificate(name), m.View().Issuers())
			}
		}
	}
}

// The loop gets certificates from a real CA: it registers with an external account binding, falls back to the next CA
// and to the other challenge, and renews when the CA wants that.
func TestPebble(t *testing.T) {
	const name = "shop.example.com"
	n, key := startNode(t), seal.NewKey()
	p, err := testca.Start(n.httpPort, n.httpsPort)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	m := issuer.NewMemory(t, &api.RouteSpec{Host: name, Path: "/", Port: 80, Tls: api.TLSAcme})
	n.state.Store(m)
	sealed, err := key.Seal(state.BindingKey(p.Directory), []byte(testca.MACKey))
	if err != nil {
		t.Fatal(err)
	}
	propose := func(c *api.Command) {
		t.Helper()
		c.Time = timestamppb.Now()
		if _, err := m.Propose(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	const down = "https://127.0.0.1:1/directory"
	propose(&api.Command{Kind: &api.Command_PutRouteSettings{PutRouteSettings: &api.RouteSettings{
		Email: "ops@example.com", Directories: []*api.AcmeDirectory{
			{Url: down}, {Url: p.Directory, Roots: p.Roots, KeyId: testca.KeyID, MacKey: sealed},
		},
	}}})
	until := waiter(t, m, name)
	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	leader := issuer.Leader(m, acme.Client{}, dns01.Client{}, key, log)
	go m.Lead(t.Context(), leader.Run)

	until("no certificate", func(c *api.Certificate) bool { return len(c.GetChain()) > 0 })
	first := issuer.Serves(t, m, key, name, p.Root)
	account := m.View().Issuer(p.Directory).Account
	if why := m.View().Issuer(down).GetFailure().GetReason(); !strings.Contains(why, "can't be reached") {
		t.Errorf("the CA that is down: %q", why)
	}

	if pause := leader.AskWindow(t.Context(), name); pause != 6*time.Hour {
		t.Errorf("the CA wants to be asked again after %s", pause)
	}
	if c := m.View().Certificate(name); c.RenewsAt.AsTime().Equal(first.RenewsAt.AsTime()) || c.RenewsEarly {
		t.Errorf("the CA's usual suggestion isn't followed: %s, early: %t", c.RenewsAt.AsTime(), c.RenewsEarly)
	}

	// The CA is about to revoke it, and port 80 can't be reached from outside.
	n.closed.Store(true)
	now := time.Now().UTC()
	if err := p.Suggest(first.Chain[0], fmt.Sprintf(`{"suggestedWindow": {"start": %q, "end": %q},
		"explanationURL": "https://example.com/incident"}`, now.Add(-time.Hour).Format(time.RFC3339),
		now.Add(-time.Minute).Format(time.RFC3339))); err != nil {
		t.Fatal(err)
	}
	leader.AskWindow(t.Context(), name)
	if s := certs.Statuses(m.View(), now)[name]; !s.RenewsEarly || s.Explanation != "https://example.com/incident" {
		t.Errorf("after the CA's announcement: %v", s)
	}
	failed := until("no failure", func(c *api.Certificate) bool { return len(c.Failures) > 0 })
	if why := failed.Failures[0].Reason; !strings.Contains(why, "404") || len(failed.Chain) == 0 {
		t.Errorf("after a failed validation: %v", failed)
	}
	for _, c := range certs.Retry(m.View(), name) {
		if c.Issuer == nil { // not the one that is down
			propose(&api.Command{Kind: &api.Command_Certify{Certify: c}})
		}
	}
	until("not renewed", func(c *api.Certificate) bool { return string(c.Chain[0]) != string(first.Chain[0]) })
	renewed := issuer.Serves(t, m, key, name, p.Root)
	if renewed.Challenge != api.ChallengeALPN || m.View().Issuer(p.Directory).Account != account {
		t.Errorf("renewed by %s, with account %s", renewed.Challenge, m.View().Issuer(p.Directory).Account)
	}
}

// A wildcard gets its certificate once the cluster can change DNS, and nothing is left there.
func TestByDNS(t *testing.T) {
	for _, mode := range []testca.Mode{testca.Pebble, testca.Boulder} {
		t.Run(string(mode), func(t *testing.T) {
			t.Parallel()
			byDNS(t, mode)
		})
	}
}

func byDNS(t *testing.T, mode testca.Mode) {
	const name, record = "*.example.com", "_acme-challenge.example.com."
	p, err := mode.Start(1, 1) // nobody answers at this port
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	key := seal.NewKey()
	m := issuer.NewMemory(t, &api.RouteSpec{Host: name, Path: "/", Port: 80, Tls: api.TLSAcme})
	mac, err := key.Seal(state.BindingKey(p.Directory), []byte(testca.MACKey))
	if err != nil {
		t.Fatal(err)
	}
	set := func(secret string) {
		t.Helper()
		s := &api.RouteSettings{
			Directories: []*api.AcmeDirectory{{
				Url: p.Directory, Roots: p.Roots, KeyId: testca.KeyID, MacKey: mac,
			}},
			Epoch: m.View().RouteSettings().GetEpoch(),
		}
		if secret != "" {
			clear, err := base64.StdEncoding.DecodeString(secret)
			if err != nil {
				t.Fatal(err)
			}
			s.Dns = &api.DnsSettings{Server: p.Names.Address, KeyName: testca.DNSKey}
			if s.Dns.Key, err = key.Seal(state.DNSKey(testca.DNSKey), clear); err != nil {
				t.Fatal(err)
			}
		}
		c := &api.Command{Time: timestamppb.Now(), Kind: &api.Command_PutRouteSettings{PutRouteSettings: s}}
		if _, err := m.Propose(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	set("")
	until := waiter(t, m, name)
	_, port, _ := net.SplitHostPort(p.Names.Address)
	names := dns01.Client{Resolvers: []string{p.Names.Address}, Port: port}
	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	go m.Lead(t.Context(), issuer.Leader(m, acme.Client{}, names, key, log).Run)

	set("d3Jvbmc=")
	failed := until("no failure", func(c *api.Certificate) bool { return len(c.GetFailures()) > 0 })
	if why := failed.Failures[0].Reason; !strings.Contains(why, record+", which can't be created: ") ||
		!strings.Contains(why, `has another secret for the key "orch"`) {
		t.Errorf("with the wrong secret: %s", why)
	}
	set(testca.DNSSecret)
	for again := true; again; { // the loop may change the same rows
		again = false
		for _, c := range certs.Retry(m.View(), name) {
			c := &api.Command{Time: timestamppb.Now(), Kind: &api.Command_Certify{Certify: c}}
			_, err := m.Propose(t.Context(), c)
			if refused := new(state.Refusal); errors.As(err, &refused) && refused.Kind == state.Stale {
				again = true
				break
			} else if err != nil {
				t.Fatal(err)
			}
		}
	}
	until("no certificate", func(c *api.Certificate) bool { return len(c.GetChain()) > 0 && len(c.Records) == 0 })
	issuer.Serves(t, m, key, name, p.Root)
	if all := p.Names.Records(record); len(all) > 0 {
		t.Errorf("records are left: %v", all)
	}
}
