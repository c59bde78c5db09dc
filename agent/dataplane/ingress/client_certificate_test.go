package ingress

import (
	"bufio"
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"orch/engine/api"
	"orch/internal/testneed"
)

// clientCA returns a new CA, DER, and a certificate of it for clients.
func clientCA(t testing.TB) (ca []byte, client tls.Certificate) {
	var parent *x509.Certificate
	var signer *ecdsa.PrivateKey
	for _, isCA := range []bool{true, false} {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		c := &x509.Certificate{
			SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: fmt.Sprint("CA ", isCA)}, IsCA: isCA,
			BasicConstraintsValid: true, NotAfter: time.Now().Add(time.Hour),
		}
		if isCA {
			parent, signer = c, key
		}
		der, err := x509.CreateCertificate(rand.Reader, c, parent, key.Public(), signer)
		if err != nil {
			t.Fatal(err)
		}
		if isCA {
			ca = der
		}
		client = tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
	}
	return ca, client
}

// certified returns a rule for clients with a certificate of these CAs.
func certified(host, path string, cas ...[]byte) *api.Rule {
	return &api.Rule{Host: host, Path: path, Certified: true, ClientCas: cas}
}

// reportsCertificate answers with what it got of the client's certificate.
func reportsCertificate(w http.ResponseWriter, r *http.Request) {
	got := "no certificate"
	for name, values := range r.Header {
		if strings.HasPrefix(strings.ReplaceAll(strings.ToLower(name), "_", "-"), "client-cert") {
			got = fmt.Sprint(name, values)
		}
	}
	fmt.Fprint(w, got)
}

// No way of sending a request gets past a rule that needs a certificate, and tasks only hear of verified ones.
func TestClientCertificates(t *testing.T) {
	p, at := start(t), free(t)
	_, two := task(t, "two", reportsCertificate)
	old := httptest.NewServer(http.HandlerFunc(reportsCertificate)) // speaks HTTP/1 only
	defer old.Close()
	one := &api.Target{TaskId: "s/one#1", Address: old.Listener.Addr().String()}
	ours, ann := clientCA(t)
	theirs, eve := clientCA(t)
	roots := certify(t, p, "open.test", "admin.test", "part.test", "other.test")
	rows := []*api.Route{
		ruled(at, "https", &api.Rule{Host: "open.test", Path: "/"}, one),
		ruled(at, "https", certified("admin.test", "/", ours), one),
		ruled(at, "https", certified("admin.test", "/two", ours), two),
		ruled(at, "https", &api.Rule{Host: "part.test", Path: "/"}, two),
		ruled(at, "https", certified("part.test", "/admin", ours), two),
		ruled(at, "https", certified("other.test", "/", theirs), one),
	}
	dialable(t, p, rows[0])
	p.Publish(rows)
	sent := "200 Client-Cert[:" + base64.StdEncoding.EncodeToString(ann.Certificate[0]) + ":]"
	for _, c := range []struct {
		with      *tls.Certificate
		url, host string // host is that of the request, if it isn't that of the handshake
		want      string
	}{
		{&ann, "https://admin.test/", "", sent},
		{&ann, "https://admin.test/two", "", sent},
		{&ann, "https://part.test/admin", "", sent},
		{&ann, "https://part.test/", "", "200 no certificate"},
		{&ann, "https://open.test/", "", "200 no certificate"},
		{nil, "https://part.test/", "", "200 no certificate"},
		{nil, "https://admin.test/", "", "403 this needs a client certificate, and the client sent none"},
		{nil, "https://part.test//admin", "", "403 this needs a client certificate, and the client sent none"},
		{&eve, "https://admin.test/", "", `403 the client certificate is of another CA, "CN=CA true"`},

		{nil, "https://open.test/", "admin.test", "421 this needs a client certificate, for which this connection"},
		{&ann, "https://open.test/", "admin.test", "421 this needs a client certificate, for which this connection"},
		{&eve, "https://other.test/", "admin.test", "421 this needs a client certificate, for which this connection"},
		{&ann, "https://admin.test/", "open.test", "200 no certificate"},
		{&ann, "https://part.test/", "admin.test", sent},
	} {
		for _, http2 := range []bool{false, true} {
			client := browser(t, at, roots, http2)
			if c.with != nil {
				client.Transport.(*http.Transport).TLSClientConfig.GetClientCertificate = func(
					*tls.CertificateRequestInfo,
				) (*tls.Certificate, error) {
					return c.with, nil // whatever the server asks for
				}
			}
			for range 2 { // on one connection
				r, err := http.NewRequestWithContext(t.Context(), "GET", c.url, nil)
				if err != nil {
					t.Fatal(err)
				}
				r.Host = c.host
				r.Header = http.Header{
					"Client-Cert": {":forged:"}, "client_cert": {":forged:"}, "Client-Cert-Chain": {":forged:"},
					"Client_cert-Chain": {":forged:"},
				}
				if !http2 {
					r.Header["Connection"] = []string{"Client-Cert"} // proxies drop the fields that it names
				}
				a, err := client.Do(r)
				if err != nil {
					t.Fatal(err)
				}
				text, _ := io.ReadAll(a.Body)
				a.Body.Close()
				if got := fmt.Sprint(a.StatusCode, " ", string(text)); !strings.HasPrefix(got, c.want) {
					t.Errorf("HTTP/2 %v, %s for %s: %s, want %s", http2, c.url, c.host, got, c.want)
				}
			}
		}
	}
}

// Clients that were connected before the rule needed a certificate connect again.
func TestCertificateNeededLater(t *testing.T) {
	p, at := start(t), free(t)
	_, a := task(t, "a", says("a"))
	ours, ann := clientCA(t)
	roots := certify(t, p, "admin.test")
	for _, http2 := range []bool{false, true} {
		open := ruled(at, "https", &api.Rule{Host: "admin.test", Path: "/"}, a)
		dialable(t, p, open)
		client := browser(t, at, roots, http2)
		client.Transport.(*http.Transport).TLSClientConfig.Certificates = []tls.Certificate{ann}
		for i, want := range []int{200, 421, 200} {
			r, err := client.Get("https://admin.test/")
			if err != nil {
				t.Fatal(err)
			}
			_, _ = io.Copy(io.Discard, r.Body)
			if r.Body.Close(); r.StatusCode != want {
				t.Errorf("HTTP/2 %v, request %d: status %d, want %d", http2, i, r.StatusCode, want)
			}
			p.Publish([]*api.Route{ruled(at, "https", certified("admin.test", "/", ours), a)})
		}
	}
}

// resumes offers one session to every host name, as an attacker would.
type resumes struct {
	tls.ClientSessionCache
	offered atomic.Int32
}

func (r *resumes) Put(_ string, s *tls.ClientSessionState) { r.ClientSessionCache.Put("", s) }

func (r *resumes) Get(string) (*tls.ClientSessionState, bool) {
	s, ok := r.ClientSessionCache.Get("")
	if ok {
		r.offered.Add(1)
	}
	return s, ok
}

// A session that began without a certificate, or for another host name, isn't resumed where one is needed.
func TestSessionsOfOtherNames(t *testing.T) {
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		p, at := start(t), free(t)
		_, a := task(t, "a", says("a"))
		ours, ann := clientCA(t)
		certify(t, p, "open.test", "admin.test")
		rows := []*api.Route{
			ruled(at, "https", &api.Rule{Host: "open.test", Path: "/"}, a),
			ruled(at, "https", certified("admin.test", "/", ours), a),
		}
		dialable(t, p, rows[0])
		p.Publish(rows)
		sessions := &resumes{ClientSessionCache: tls.NewLRUClientSessionCache(1)}
		for _, c := range []struct {
			host    string
			with    bool
			status  int
			resumed bool
		}{
			{"open.test", false, 200, false}, {"open.test", false, 200, true}, {"admin.test", false, 403, false},
			{"open.test", false, 200, true}, {"admin.test", true, 200, false}, {"admin.test", false, 403, false},
		} {
			settings := &tls.Config{
				InsecureSkipVerify: true, ServerName: c.host, ClientSessionCache: sessions, MaxVersion: version,
			}
			if c.with {
				settings.Certificates = []tls.Certificate{ann}
			}
			conn, err := tls.Dial("tcp", at, settings)
			if err != nil {
				t.Fatal(err)
			}
			fmt.Fprintf(conn, "GET / HTTP/1.1\r\nHost: %s\r\n\r\n", c.host)
			answer, err := newResponses(conn)()
			if err != nil {
				t.Fatal(err)
			}
			if resumed := conn.ConnectionState().DidResume; answer.StatusCode != c.status || resumed != c.resumed {
				t.Errorf("TLS %x, %s: status %d, resumed %v; want %d, %v", version, c.host, answer.StatusCode, resumed,
					c.status, c.resumed)
			}
			conn.Close()
		}
		if sessions.offered.Load() == 0 {
			t.Error("no session was offered")
		}
	}
}

// WebSocket connections need a certificate, too.
func TestUpgradeNeedsCertificate(t *testing.T) {
	p, at := start(t), free(t)
	_, a := task(t, "a", func(w http.ResponseWriter, r *http.Request) {
		c, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer c.Close()
		fmt.Fprintf(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n%.6s",
			r.Header.Get("Client-Cert"))
	})
	ours, ann := clientCA(t)
	roots := certify(t, p, "admin.test")
	dialable(t, p, ruled(at, "https", certified("admin.test", "/", ours), a))
	for _, c := range []struct {
		with []tls.Certificate
		want string
	}{{nil, "HTTP/1.1 403 "}, {[]tls.Certificate{ann}, "HTTP/1.1 101 "}} {
		conn, err := tls.Dial("tcp", at, &tls.Config{RootCAs: roots, ServerName: "admin.test", Certificates: c.with})
		if err != nil {
			t.Fatal(err)
		}
		io.WriteString(conn, "GET / HTTP/1.1\r\nHost: admin.test\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
		line, err := bufio.NewReader(conn).ReadString('\n')
		if err != nil || !strings.HasPrefix(line, c.want) {
			t.Errorf("%q %v, want %q", line, err, c.want)
		}
		conn.Close()
	}
}

// OpenSSL is asked for a certificate of the rule's CA, and only by names with such a rule.
func TestOpenSSLSendsCertificate(t *testing.T) {
	testneed.Programs(t, "openssl")
	p, at := start(t), free(t)
	_, a := task(t, "a", says("a"))
	ours, ann := clientCA(t)
	certify(t, p, "open.test", "admin.test")
	rows := []*api.Route{
		ruled(at, "https", &api.Rule{Host: "open.test", Path: "/"}, a),
		ruled(at, "https", certified("admin.test", "/", ours), a),
	}
	dialable(t, p, rows[0])
	p.Publish(rows)
	key, err := x509.MarshalPKCS8PrivateKey(ann.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "ann.pem")
	if err := os.WriteFile(file, bytes.Join([][]byte{
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ann.Certificate[0]}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
	}, nil), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		host string
		args []string
		want []string
	}{
		{"open.test", nil, []string{"No client certificate CA names sent", "200 OK"}},
		{"admin.test", nil, []string{"CN = CA true", "403 Forbidden"}},
		{"admin.test", []string{"-cert", file}, []string{"CN = CA true", "200 OK"}},
		{"admin.test", []string{"-cert", file, "-tls1_2"}, []string{"CN = CA true", "200 OK"}},
	} {
		cmd := exec.CommandContext(t.Context(), "openssl", append([]string{
			"s_client", "-connect", at, "-servername", c.host, "-ign_eof",
		}, c.args...)...)
		cmd.Stdin = strings.NewReader("GET / HTTP/1.1\r\nHost: " + c.host + "\r\nConnection: close\r\n\r\n")
		out, _ := cmd.CombinedOutput()
		for _, want := range c.want {
			if !bytes.Contains(out, []byte(want)) {
				t.Errorf("%s %v: no %q in\n%s", c.host, c.args, want, out)
			}
		}
	}
}
