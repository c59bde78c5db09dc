package testca

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/asn1"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/miekg/dns"
)

const validationTimeout = 20 * time.Second

// acmeIdentifierOID identifies the extension that answers a tls-alpn-01 challenge (RFC 8737).
const acmeIdentifierOID = "1.3.6.1.5.5.7.1.31"

// validator validates challenges as Boulder's package va does. Its two ports stand for 80 and 443.
type validator struct {
	names               *Names
	httpPort, httpsPort int
}

func (v validator) validate(kind, name, token, keyAuthorization string) error {
	ctx, cancel := context.WithTimeout(context.Background(), validationTimeout)
	defer cancel()
	digest := sha256.Sum256([]byte(keyAuthorization))
	switch kind {
	case "dns-01":
		return v.byDNS(name, digest[:])
	case "tls-alpn-01":
		return v.byALPN(ctx, name, digest[:])
	}
	return v.byHTTP(ctx, name, token, keyAuthorization)
}

// dial connects to port 80 or 443 of a name. Redirects to other ports aren't followed (va/http.go,
// extractRequestTarget).
func (v validator) dial(ctx context.Context, _, address string) (net.Conn, error) {
	name, port, _ := net.SplitHostPort(address)
	actual := map[string]int{"80": v.httpPort, "443": v.httpsPort}[port]
	if actual == 0 {
		return nil, fmt.Errorf("invalid port %s in redirect target", port)
	}
	ip := v.names.resolve(name, dns.TypeA)[0].(*dns.A).A // every name has an address
	return new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(ip.String(), strconv.Itoa(actual)))
}

// byHTTP follows redirects, also to HTTPS and to other names, and accepts any certificate there (va/http.go,
// httpTransport and processHTTPValidation).
func (v validator) byHTTP(ctx context.Context, name, token, keyAuthorization string) error {
	url := "http://" + name + "/.well-known/acme-challenge/" + token
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	client := &http.Client{Transport: &http.Transport{
		DialContext: v.dial, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true,
	}}
	response, err := client.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("invalid response from %s: %d", response.Request.URL, response.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, 128))
	if err == nil && strings.TrimRight(string(body), " \t\r\n") != keyAuthorization {
		return fmt.Errorf("expected the key authorization %q, got %q", keyAuthorization, body)
	}
	return err
}

// byDNS looks for the digest in the name's TXT records (va/dns.go, validateDNS).
func (v validator) byDNS(name string, digest []byte) error {
	name = "_acme-challenge." + name
	for _, record := range v.names.resolve(name, dns.TypeTXT) {
		if strings.Join(record.(*dns.TXT).Txt, "") == base64.RawURLEncoding.EncodeToString(digest) {
			return nil
		}
	}
	return fmt.Errorf("no matching TXT record found at %s", name)
}

// byALPN looks for the digest in the certificate that the name presents (va/tlsalpn.go, validateTLSALPN01).
func (v validator) byALPN(ctx context.Context, name string, digest []byte) error {
	const protocol = "acme-tls/1"
	plain, err := v.dial(ctx, "tcp", name+":443")
	if err != nil {
		return err
	}
	c := tls.Client(plain, &tls.Config{ServerName: name, NextProtos: []string{protocol}, InsecureSkipVerify: true})
	defer c.Close()
	if err := c.HandshakeContext(ctx); err != nil {
		return err
	}
	state := c.ConnectionState()
	leaf := state.PeerCertificates[0]
	if state.NegotiatedProtocol != protocol || !slices.Equal(leaf.DNSNames, []string{name}) ||
		!bytes.Equal(leaf.RawSubject, leaf.RawIssuer) {
		return fmt.Errorf("%s presents no self-signed certificate for its name over %s", name, protocol)
	}
	for _, e := range leaf.Extensions {
		if e.Id.String() != acmeIdentifierOID || !e.Critical {
			continue
		}
		var value []byte
		if _, err := asn1.Unmarshal(e.Value, &value); err == nil && bytes.Equal(value, digest) {
			return nil
		}
	}
	return fmt.Errorf("the certificate of %s has no matching acmeValidationV1 extension", name)
}
