package acme

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/certs"
)

const (
	// notOffered is the pause before a CA that makes no suggestions is asked again whether it does.
	notOffered = 24 * time.Hour
	// maxResponseSize limits the size in bytes of a response.
	maxResponseSize = 64 << 10
)

// Renewal implements issuer.CAs by ACME Renewal Information (RFC 9773), which golang.org/x/crypto/acme lacks. It needs
// no account. Orders don't name the certificate that they replace: that package builds them, and has no such
// field. w is nil if the CA makes no suggestions. pause is how long to wait before asking again, or 0 if the CA doesn't
// say. It is also valid with an error.
func (c Client) Renewal(ctx context.Context, d *api.AcmeDirectory, certificate []byte) (
	w *certs.Window, pause time.Duration, err error,
) {
	id, err := renewalID(certificate)
	if err != nil {
		return nil, notOffered, err // asking sooner wouldn't help with this certificate
	}
	client, done, err := connect(d)
	if err != nil {
		return nil, 0, err
	}
	defer done()
	var directory struct {
		RenewalInfo string `json:"renewalInfo"`
	}
	if pause, err = c.get(ctx, client, d.Url, &directory); err != nil {
		return nil, pause, err
	}
	if directory.RenewalInfo == "" {
		return nil, notOffered, nil
	}
	var info struct {
		Window struct {
			Start time.Time `json:"start"`
			End   time.Time `json:"end"`
		} `json:"suggestedWindow"`
		Explanation string `json:"explanationURL"`
	}
	if pause, err = c.get(ctx, client, strings.TrimSuffix(directory.RenewalInfo, "/")+"/"+id, &info); err != nil {
		return nil, pause, err
	}
	return &certs.Window{From: info.Window.Start, Until: info.Window.End, Explanation: info.Explanation}, pause, nil
}

// get reads a JSON object, and returns the value of Retry-After.
func (c Client) get(ctx context.Context, client *http.Client, url string, to any) (time.Duration, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err
	}
	r.Header.Set("User-Agent", cmp.Or(c.UserAgent, "orch")) // CAs may insist on one
	response, err := client.Do(r)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	pause := retryAfter(response.Header.Get("Retry-After"))
	if response.StatusCode != http.StatusOK {
		return pause, fmt.Errorf("%s answers with status %s", url, response.Status)
	}
	if err := json.NewDecoder(io.LimitReader(response.Body, maxResponseSize)).Decode(to); err != nil {
		return pause, fmt.Errorf("%s: %w", url, err)
	}
	return pause, nil
}

// renewalID returns the name of a certificate in requests for its renewal information (RFC 9773, section 4.1).
func renewalID(certificate []byte) (string, error) {
	c, err := x509.ParseCertificate(certificate)
	if err != nil {
		return "", err
	}
	if len(c.AuthorityKeyId) == 0 {
		return "", fmt.Errorf("the certificate of %q doesn't identify the key of its CA", c.DNSNames)
	}
	serial, err := asn1.Marshal(c.SerialNumber)
	if err != nil {
		return "", err
	}
	content := serial[2:] // DER starts with one byte for the type and, below 128 bytes, one for the length
	return base64.RawURLEncoding.EncodeToString(c.AuthorityKeyId) + "." +
		base64.RawURLEncoding.EncodeToString(content), nil
}
