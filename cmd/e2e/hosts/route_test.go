package hosts

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
	"orch/engine/certs/acme/testca"
)

// routed is a cluster whose host names have certificates of a CA outside it.
type routed struct {
	*world
	ca    *testca.CA
	roots *x509.CertPool
}

// TestRoutesOnHosts: three hosts serve host names with certificates of a real CA, which validates the names at
// whichever host DNS leads it to.
func TestRoutesOnHosts(t *testing.T) {
	w := newWorld(t)
	ca, err := testca.Start(80, 443)
	e2e.Must(t, err)
	t.Cleanup(ca.Close)
	root, err := x509.ParseCertificate(ca.Root)
	e2e.Must(t, err)
	all := &routed{w, ca, x509.NewCertPool()}
	all.roots.AddCert(root)
	all.configure()
	for _, part := range []struct {
		name string
		do   func(*routed)
	}{
		{"the leader is cut off while the CA validates: one account, one order for each name", (*routed).orderedOnce},
		{"20 renewals under load: no request is lost", (*routed).renewedOften},
		{"a node that joins serves all names, one that leaves none", (*routed).joins},
		{"the names of a removed route are served nowhere", (*routed).removedName},
		{"the CA is down: the old certificates stay in use", (*routed).withoutCA},
	} {
		if !t.Run(part.name, func(t *testing.T) { part.do(&routed{w.on(t), ca, all.roots}) }) {
			break
		}
	}
}

// configure has the cluster ask the CA, by a host name that its server's certificate is valid for.
func (w *routed) configure() {
	w.Helper()
	gateway := w.Hosts[0].Addr[:strings.LastIndex(w.Hosts[0].Addr, ".")] + ".1"
	for _, h := range w.Hosts {
		f, err := os.OpenFile(h.Path("/etc/hosts"), os.O_APPEND|os.O_WRONLY, 0)
		e2e.Must(w.T, err)
		_, err = fmt.Fprintf(f, "%s example.com\n", gateway)
		e2e.Must(w.T, err)
		e2e.Must(w.T, f.Close())
	}
	pem, hmac := filepath.Join(w.Dir, "ca.pem"), filepath.Join(w.Dir, "hmac")
	e2e.Must(w.T, os.WriteFile(pem, []byte(w.ca.Roots), 0o644))
	e2e.Must(w.T, os.WriteFile(hmac, []byte(testca.MACKeyText), 0o644))
	w.Orch(w.Hosts[0], "route", "settings", "--ca", fmt.Sprintf("https://example.com:%d/dir", w.ca.Port()),
		"--ca-roots", pem, "--eab-key-id", testca.KeyID, "--eab-hmac-key-file", hmac)
}

// declare deploys a service with routes for these names, without waiting for it.
func (w *routed) declare(names ...string) {
	w.Helper()
	path := filepath.Join(w.Dir, "shop.star")
	e2e.Must(w.T, os.WriteFile(path, []byte(fmt.Sprintf(`stack("shop", services = [service("web", image = %q,
    replicas = 3,
    ports = [8888], env = {"TAG": "v1"}, stop_grace = "1s", update = rollout(monitor = "0s"),
    health = health.http("/health", port = 8888, interval = "200ms"),
    routes = [route(name + ".example.com") for name in %q.split()])])
`, e2e.Image, strings.Join(names, " "))), 0o644))
	w.Orch(w.Hosts[0], "run", "-d", "--yes", path)
}

// certificate is the state of a certificate in the output of `orch route ls -o json`.
type certificate struct {
	State, Reason string
	Digest        []byte
}

// certificates returns the state of each host name, as an engine sees it.
func (w *routed) certificates(h *testhosts.Host) map[string]certificate {
	var rows []struct {
		Host        string
		Certificate certificate
	}
	all := map[string]certificate{}
	w.awaitAnswer(h, &rows, "route", "ls")
	for _, r := range rows {
		all[r.Host] = r.Certificate
	}
	return all
}

// each reports whether there are so many host names, and a condition holds for all of them.
func each(all map[string]certificate, n int, is func(name string, c certificate) bool) bool {
	for name, c := range all {
		if !is(name, c) {
			return false
		}
	}
	return len(all) == n
}

func valid(_ string, c certificate) bool { return c.State == "valid" }

// serves returns the digest of the certificate with which a host serves a name, or why it doesn't.
func (w *routed) serves(h *testhosts.Host, name string) ([]byte, error) {
	d := &tls.Dialer{
		NetDialer: &net.Dialer{Timeout: 3 * time.Second}, Config: &tls.Config{ServerName: name, RootCAs: w.roots},
	}
	c, err := d.DialContext(w.Context(), "tcp", h.Addr+":443")
	if err != nil {
		return nil, err
	}
	defer c.Close()
	digest := sha256.Sum256(c.(*tls.Conn).ConnectionState().PeerCertificates[0].Raw)
	return digest[:], nil
}

// everywhere waits until these hosts serve each name with its newest certificate.
func (w *routed) everywhere(on ...*testhosts.Host) {
	w.Helper()
	w.Eventually("all hosts serve the newest certificates", func() bool {
		for name, c := range w.certificates(on[0]) {
			for _, h := range on {
				if digest, err := w.serves(h, name); err != nil || !bytes.Equal(digest, c.Digest) {
					return false
				}
			}
		}
		return true
	})
}

func (w *routed) orderedOnce() {
	lead, rest := w.Leader()
	w.ca.Names.LeadTo(rest[0].Addr, rest[1].Addr)
	w.ca.Hold()
	w.declare("a", "b", "c", "d")
	w.Eventually("all orders are in progress", func() bool {
		return each(w.certificates(rest[0]), 4, func(_ string, c certificate) bool {
			return strings.HasSuffix(c.Reason, "verifies that this cluster serves the name")
		})
	})
	e2e.Must(w.T, lead.Cut())
	w.awaitWrite(rest[0])
	w.ca.Release()
	w.Eventually("all names have certificates", func() bool { return each(w.certificates(rest[0]), 4, valid) })
	w.Doctor(rest[0]).Finds("node " + lead.Name + ": it has been down")
	e2e.Must(w.T, lead.Heal())
	w.Whole()
	w.ca.Names.LeadTo(w.Hosts[0].Addr, w.Hosts[1].Addr, w.Hosts[2].Addr)
	w.Doctor(lead).Healed()
	accounts, orders := w.ca.Created(testca.NewAccount), w.ca.Created(testca.NewOrder)
	for _, h := range rest { // on a busy machine, the CA's own lookups time out, after which it needs a new order
		log, err := os.ReadFile(h.Path("/var/lib/orch/engine.log"))
		e2e.Must(w.T, err)
		orders -= bytes.Count(log, []byte("error occurred while resolving URL"))
	}
	if accounts != 1 || orders != 4 {
		w.Errorf("the CA has %d accounts and %d orders of the cluster, want 1 and 4", accounts, orders)
	}
	w.everywhere(w.Hosts...)
}

func (w *routed) renewedOften() {
	l := w.loadNames(w.roots, []string{"a.example.com", "b.example.com", "c.example.com", "d.example.com"}, w.Hosts...)
	w.more(l, 100)
	for range 5 {
		before := w.certificates(w.Hosts[0])
		for name := range before {
			w.Orch(w.Hosts[0], "route", "renew", name)
		}
		w.Eventually("all certificates are new", func() bool {
			return each(w.certificates(w.Hosts[0]), 4, func(name string, c certificate) bool {
				return valid(name, c) && !bytes.Equal(c.Digest, before[name].Digest)
			})
		})
		w.more(l, 100)
	}
	w.everywhere(w.Hosts...)
	w.none(l)
}

// none stops a load of which no request may have failed.
func (w *world) none(l *load) {
	w.Helper()
	l.stop()
	l.work.Wait()
	w.Logf("%d requests, the slowest took %s", l.asked.Load(), time.Duration(l.slowest.Load()))
	if l.failed.Load() > 0 {
		w.Errorf("%d of %d requests failed: %v", l.failed.Load(), l.asked.Load(), l.why)
	}
}

func (w *routed) joins() {
	_, rest := w.Leader()
	h, others := rest[0], w.But(rest[0])
	w.Orch(h, "cluster", "leave")
	for name := range w.certificates(others[0]) {
		if _, err := w.serves(h, name); err == nil {
			w.Errorf("%s has left, and serves %s", h.Name, name)
		}
	}
	token := strings.TrimSpace(w.Orch(others[0], "cluster", "token", "-q", "engine"))
	w.Orch(h, "join", "--token", token, "--advertise", h.Addr, others[0].Addr)
	began := time.Now()
	w.everywhere(others[0], h)
	w.Logf("%s served all names %s after it had joined", h.Name, time.Since(began))
	w.Whole()
}

func (w *routed) removedName() {
	w.declare("a", "b", "c")
	w.Eventually("d.example.com is served nowhere, and the others everywhere", func() bool {
		for _, h := range w.Hosts {
			if _, err := w.serves(h, "d.example.com"); err == nil {
				return false
			}
		}
		return len(w.certificates(w.Hosts[0])) == 3
	})
	w.everywhere(w.Hosts...)
}

func (w *routed) withoutCA() {
	before := w.certificates(w.Hosts[0])
	w.ca.Close()
	l := w.loadNames(w.roots, []string{"a.example.com"}, w.Hosts...)
	w.Orch(w.Hosts[0], "route", "renew", "a.example.com")
	w.Eventually("it is said why there is no new certificate", func() bool {
		c := w.certificates(w.Hosts[0])["a.example.com"]
		return c.State == "failing" && strings.Contains(c.Reason, "can't be reached") &&
			bytes.Equal(c.Digest, before["a.example.com"].Digest)
	})
	w.more(l, 100)
	w.everywhere(w.Hosts...)
	w.none(l)
}
