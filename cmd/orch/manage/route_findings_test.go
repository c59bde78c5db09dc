package manage

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io"
	"math/big"
	"strings"
	"syscall"
	"testing"
	"time"

	"orch/engine/api"
)

var now = time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)

// presented returns a certificate for a host name, and its digest.
func presented(t *testing.T, name string) (chain []*x509.Certificate, digest []byte) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), DNSNames: []string{name}, NotAfter: now.Add(24 * time.Hour),
		Subject: pkix.Name{CommonName: "some CA"},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	c, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	sum := sha256.Sum256(der)
	return []*x509.Certificate{c}, sum[:]
}

// Each finding says what is wrong and what to do.
func TestRouteFindings(t *testing.T) {
	const host = "shop.test"
	node := func(name, address string, change func(*api.Node)) *api.Node {
		facts := &api.NodeFacts{Address: address, Plane: &api.PlaneFacts{}, CommandSet: api.CommandSet}
		n := &api.Node{Name: name, Status: api.NodeUp, Facts: facts}
		change(n)
		return n
	}
	e := edge{http: 80, https: 443, nodes: []*api.Node{
		node("n1", "10.0.0.1", func(*api.Node) {}),
		node("n2", "10.0.0.2", func(n *api.Node) { n.Status = api.NodeDown }),
		node("n3", "10.0.0.3", func(n *api.Node) { n.Labels = map[string]string{"edge": "no"} }),
		node("n4", "192.168.0.4", func(n *api.Node) {
			n.Facts.Plane.Behind = "10.0.0.4"
			n.Facts.Plane.Closed = []*api.ClosedPort{{Port: 443, Protocol: api.ProtocolHTTPS, Why: "in use by nginx"}}
		}),
		node("n5", "10.0.0.5", func(n *api.Node) { n.Facts.CommandSet = 0 }),
	}}
	right, digest := presented(t, host)
	other, _ := presented(t, "other.test")
	timeout, refused := errors.New("i/o timeout"), fmt.Errorf("dial: %w", syscall.ECONNREFUSED)
	valid := &api.CertificateStatus{State: api.CertificateValid, Digest: digest}
	for name, tc := range map[string]struct {
		status *api.CertificateStatus
		tls    string
		seen   []seenAddress
		want   string // one finding a line
	}{
		"no address": {valid, api.TLSAcme, nil,
			"DNS WRONG DNS has no address for it; point it to n1 (10.0.0.1) or n4 (10.0.0.4)"},
		"works": {valid, api.TLSAcme, []seenAddress{{address: "10.0.0.1", status: 308, chain: right}},
			"10.0.0.1 DNS ok n1\n10.0.0.1 port 80 ok answers with status 308\n" +
				"10.0.0.1 port 443 ok certificate valid until 2027-01-02"},
		"load balancer": {valid, api.TLSAcme, []seenAddress{{address: "10.9.0.1", status: 308, chain: right}},
			"10.9.0.1 DNS ok no node has this address; it may be a load balancer's\n" +
				"10.9.0.1 port 80 ok answers with status 308\n10.9.0.1 port 443 ok certificate valid until 2027-01-02"},
		"foreign": {valid, api.TLSAcme, []seenAddress{{address: "10.9.0.1", status: 200, chain: other}},
			"10.9.0.1 DNS WRONG no node has this address; point it to n1 (10.0.0.1) or n4 (10.0.0.4), or to what " +
				"forwards to them\n10.9.0.1 port 80 ok answers with status 200\n" +
				"10.9.0.1 port 443 WRONG it presents a certificate that isn't the cluster's, for other.test by " +
				"\"CN=some CA\"; is it another server?"},
		"down": {valid, api.TLSAcme, []seenAddress{{address: "10.0.0.2", http: refused, https: timeout}},
			"10.0.0.2 DNS WRONG n2 is down; start it, or remove the address\n" +
				"10.0.0.2 port 80 WRONG connection refused: nothing listens on 10.0.0.2:80, or a firewall refuses " +
				"it\n10.0.0.2 port 443 WRONG no answer from here: i/o timeout; allow TCP to " +
				"10.0.0.2:443 in the firewalls between them"},
		"no edge": {nil, api.TLSOff, []seenAddress{{address: "10.0.0.3", plain: true, status: 404}},
			"10.0.0.3 DNS WRONG n3 doesn't serve routes because it has the label edge=no; point it to n1 " +
				"(10.0.0.1) or n4 (10.0.0.4)\n10.0.0.3 port 80 ok answers with status 404"},
		"no response": {nil, api.TLSOff, []seenAddress{{address: "10.0.0.1", plain: true, response: timeout}},
			"10.0.0.1 DNS ok n1\n10.0.0.1 port 80 WRONG it accepts requests but doesn't respond: i/o timeout; `orch " +
				"ps` shows whether the service is ready"},
		"closed": {valid, api.TLSAcme, []seenAddress{{address: "10.0.0.4", status: 308, https: refused}},
			"10.0.0.4 DNS ok n4\n10.0.0.4 port 80 ok answers with status 308\n" +
				"10.0.0.4 port 443 WRONG n4 can't listen on it: in use by nginx"},
		"no certificate yet": {&api.CertificateStatus{State: api.CertificateFailing, Reason: "a.test: limit"},
			api.TLSAcme, []seenAddress{{address: "10.0.0.1", status: 308, chain: other}},
			"10.0.0.1 DNS ok n1\n10.0.0.1 port 80 ok answers with status 308\n" +
				"10.0.0.1 port 443 WRONG the cluster has no certificate for it yet, failing: a.test: limit"},
		"not renewed": {&api.CertificateStatus{State: api.CertificateFailing, Reason: "a.test: limit", Digest: digest},
			api.TLSAcme, []seenAddress{{address: "10.0.0.1", status: 308, chain: right}},
			"10.0.0.1 DNS ok n1\n10.0.0.1 port 80 ok answers with status 308\n" +
				"10.0.0.1 port 443 ok certificate valid until 2027-01-02, but its renewal is failing: a.test: limit; " +
				"orch keeps trying, and `orch route retry shop.test` tries at once"},
		"no certificate": {valid, api.TLSAcme,
			[]seenAddress{{address: "10.0.0.1", status: 308, handshake: errors.New("tls: unrecognized name")}},
			"10.0.0.1 DNS ok n1\n10.0.0.1 port 80 ok answers with status 308\n" +
				"10.0.0.1 port 443 WRONG it presents no certificate: tls: unrecognized name; is it another server?"},
		"passed through": {nil, api.TLSPassthrough,
			[]seenAddress{{address: "10.0.0.1", status: 308, handshake: io.EOF}},
			"10.0.0.1 DNS ok n1\n10.0.0.1 port 80 ok answers with status 308\n10.0.0.1 port 443 WRONG " +
				"the service's tasks don't complete the TLS handshake: EOF; `orch ps` shows whether they are ready"},
		"an older agent": {nil, api.TLSOff, []seenAddress{{address: "10.0.0.5", plain: true, status: 404}},
			"10.0.0.5 DNS WRONG n5 has an older orch, without routes; run `orch upgrade`\n" +
				"10.0.0.5 port 80 ok answers with status 404"},
		"wrong secret": {nil, api.TLSSecret, []seenAddress{{address: "10.0.0.1", status: 308, chain: other}},
			"10.0.0.1 DNS ok n1\n10.0.0.1 port 80 ok answers with status 308\n" +
				"10.0.0.1 port 443 WRONG it presents a certificate for other names: other.test"},
	} {
		s := site{host: host, addresses: tc.seen, routes: []*api.RouteStatus{
			{Host: host, Spec: &api.RouteSpec{Host: host, Tls: tc.tls}, Certificate: tc.status},
		}}
		if got := text(e.findings(s, now)); got != tc.want {
			t.Errorf("%s:\n%s\nwant\n%s", name, got, tc.want)
		}
	}
	want := "n4 port 443 WRONG n4 can't listen on it: in use by nginx; stop what uses it, or see --http-port and " +
		"--https-port of `orch route settings`"
	if got := text(e.closedPorts()); got != want {
		t.Errorf("closed ports:\n%s\nwant\n%s", got, want)
	}
}

func text(all []routeFinding) string {
	var lines []string
	for _, f := range all {
		mark := "WRONG"
		if f.OK {
			mark = "ok"
		}
		lines = append(lines, strings.TrimSpace(strings.Join([]string{f.Address, f.What, mark, f.Text}, " ")))
	}
	return strings.Join(lines, "\n")
}

func TestRouteFindingsKnowPublicAddresses(t *testing.T) {
	facts := &api.NodeFacts{
		Address: "10.0.0.1", CommandSet: api.CommandSet, Plane: &api.PlaneFacts{OwnAddresses: []string{"2001:db8::1"}},
	}
	n := &api.Node{Id: "1", Name: "n1", Status: api.NodeUp, Facts: facts}
	n.PublicAddress = &api.PublicAddress{Host: "n1.test"}
	e := edge{nodes: []*api.Node{n}, public: map[string][]string{"1": {"203.0.113.1"}}}
	if e.owner("203.0.113.1") != n || e.owner("2001:db8::1") != n || e.owner("203.0.113.2") != nil {
		t.Error("the node's addresses aren't recognized")
	}
	if got := e.pointTo(); got != "n1 (n1.test)" {
		t.Errorf("DNS should point to %s", got)
	}
}
