package ingress

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"orch/engine/api"
	"orch/internal/testneed"
)

// secureRoute serves shop.test by HTTPS, and returns where and the roots of its certificate (ECDSA P-256).
func secureRoute(t *testing.T, p *Publisher) (at string, roots *x509.CertPool) {
	at = free(t)
	_, a := task(t, "a", says("a"))
	roots = certify(t, p, "shop.test")
	dialable(t, p, ruled(at, api.ProtocolHTTPS, &api.Rule{Host: "shop.test", Path: "/"}, a))
	return at, roots
}

// Each client gets what it and the port agree on, or the alert that says why not. testssl.sh checks the same.
func TestHandshakes(t *testing.T) {
	at, roots := secureRoute(t, start(t))
	many := func(n int) (all []string) { // names of 256 bytes, with their lengths
		for i := range n {
			all = append(all, fmt.Sprintf("%0255d", i))
		}
		return all
	}
	const unknownName, noProtocol, failed = "unrecognized name", "no application protocol", "handshake failure"
	const tooOld = "version not supported"
	for name, c := range map[string]struct {
		config *tls.Config
		want   string // the version and the protocol, or the alert
	}{
		"TLS 1.0":            {&tls.Config{MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS10}, tooOld},
		"TLS 1.1":            {&tls.Config{MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS11}, tooOld},
		"TLS 1.2":            {&tls.Config{MaxVersion: tls.VersionTLS12}, "TLS 1.2 "},
		"TLS 1.3":            {&tls.Config{}, "TLS 1.3 "},
		"no name":            {&tls.Config{ServerName: "127.0.0.1"}, "failed to verify certificate"},
		"unknown name":       {&tls.Config{ServerName: "other.test"}, unknownName},
		"name in capitals":   {&tls.Config{ServerName: "SHOP.test"}, "TLS 1.3 "},
		"HTTP/2 only":        {&tls.Config{NextProtos: []string{"h2"}}, "TLS 1.3 h2"},
		"HTTP/1 first":       {&tls.Config{NextProtos: []string{"http/1.1", "h2"}}, "TLS 1.3 h2"},
		"another protocol":   {&tls.Config{NextProtos: []string{"imap"}}, noProtocol},
		"a CA without order": {&tls.Config{NextProtos: []string{"acme-tls/1"}}, unknownName},
		"60 KB of protocols": {&tls.Config{NextProtos: append(many(240), "http/1.1")}, "TLS 1.3 http/1.1"},
		"RSA suites only": {&tls.Config{
			MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256},
		}, failed},
		"only old curves": {&tls.Config{CurvePreferences: []tls.CurveID{tls.CurveP521}}, "TLS 1.3 "},
	} {
		c.config.RootCAs = roots
		if c.config.ServerName == "" {
			c.config.ServerName = "shop.test"
		}
		if got := shake(t, at, c.config); !strings.Contains(got, c.want) {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

// shake returns the version and the protocol that a client agrees on, or the error.
func shake(t *testing.T, at string, config *tls.Config) string {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", at)
	if err != nil {
		return err.Error()
	}
	defer c.Close()
	s := c.(*tls.Conn).ConnectionState()
	return tls.VersionName(s.Version) + " " + s.NegotiatedProtocol
}

// What isn't a handshake ends the connection at once, with the reason.
func TestNoHandshake(t *testing.T) {
	at, _ := secureRoute(t, start(t))
	for name, c := range map[string]struct{ sent, want string }{
		"a message of 16 MB":  {"\x16\x03\x01\x00\x04\x01\xff\xff\xff", "\x15\x03\x01\x00\x02\x02"},
		"a record of 64 KB":   {"\x16\x03\x01\xff\xff", "\x15\x03\x01\x00\x02\x02"},
		"SSL 2":               {"\x80\x2e\x01\x00\x02", ""},
		"data before a hello": {"\x17\x03\x01\x00\x01x", ""},
		"HTTP":                {"GET / HTTP/1.1\r\nHost: shop.test\r\n\r\n", "HTTP/1.1 400 Bad Request\r\n"},
	} {
		conn, err := net.Dial("tcp", at)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.WriteString(conn, c.sent)
		got, err := io.ReadAll(conn)
		if conn.Close(); !strings.HasPrefix(string(got), c.want) {
			t.Errorf("%s: %q, %v, want %q", name, got, err, c.want)
		}
	}
}

// Of the suites of TLS 1.2, only those with forward secrecy and authenticated encryption are accepted.
func TestSuites(t *testing.T) {
	at, roots := secureRoute(t, start(t))
	var accepted []string
	for _, s := range slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()) {
		got := shake(t, at, &tls.Config{
			ServerName: "shop.test", RootCAs: roots, MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{s.ID},
		})
		if strings.HasPrefix(got, "TLS 1.2") {
			accepted = append(accepted, strings.TrimPrefix(s.Name, "TLS_ECDHE_ECDSA_WITH_"))
		}
	}
	const want = "AES_128_GCM_SHA256 AES_256_GCM_SHA384 CHACHA20_POLY1305_SHA256"
	if got := strings.Join(accepted, " "); got != want {
		t.Errorf("accepted %s, want %s", got, want)
	}
}

// OpenSSL can ask for what Go's client can't.
func TestOpenSSL(t *testing.T) {
	testneed.Programs(t, "openssl")
	at, _ := secureRoute(t, start(t))
	for name, c := range map[string]struct{ options, input, want, never string }{
		"compression":         {"-tls1_2 -comp", "", "Compression: NONE", "Compression: 1"},
		"renegotiation":       {"-tls1_2", "R\n", "alert unexpected message", "200 OK"},
		"RSA signatures only": {"-sigalgs RSA-PSS+SHA256:RSA+SHA256", "", "handshake failure", "BEGIN"},
		"old key exchange":    {"-tls1_2 -cipher AES128-SHA:DHE-RSA-AES128-SHA", "", "handshake failure", "BEGIN"},
		"export and null":     {"-tls1_2 -cipher NULL:EXP:@SECLEVEL=0", "", "", "BEGIN"},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		args := append([]string{"s_client", "-connect", at, "-servername", "shop.test"}, strings.Fields(c.options)...)
		openssl := exec.CommandContext(ctx, "openssl", args...)
		openssl.Stdin = strings.NewReader(c.input)
		out, _ := openssl.CombinedOutput() // its exit code differs between versions
		cancel()
		if text := string(out); !strings.Contains(text, c.want) || strings.Contains(text, c.never) {
			t.Errorf("%s: want %q and no %q:\n%s", name, c.want, c.never, text)
		}
	}
}
