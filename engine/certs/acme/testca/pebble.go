package testca

import (
	"crypto/x509"
	"encoding/base64"
	"io"
	"log"
	"net/http"
	"os"

	"github.com/letsencrypt/pebble/v2/acme"
	"github.com/letsencrypt/pebble/v2/ca"
	"github.com/letsencrypt/pebble/v2/db"
	"github.com/letsencrypt/pebble/v2/va"
	"github.com/letsencrypt/pebble/v2/wfe"
)

// pebble returns the handler of the real Pebble, which reads its settings from the environment of this process.
func (c *CA) pebble(httpPort, httpsPort int) (http.Handler, error) {
	// Pebble really validates, and without its random delays. The last two values are percentages.
	for name, value := range map[string]string{
		"PEBBLE_VA_NOSLEEP": "1", "PEBBLE_VA_ALWAYS_VALID": "0",
		"PEBBLE_WFE_NONCEREJECT": "10", "PEBBLE_AUTHZREUSE": "0",
	} {
		if err := os.Setenv(name, value); err != nil {
			return nil, err
		}
	}
	quiet, store := log.New(io.Discard, "", 0), db.NewMemoryStore()
	if err := store.AddExternalAccountKeyByID(KeyID, base64.RawURLEncoding.EncodeToString([]byte(MACKey))); err != nil {
		return nil, err
	}
	issuer := ca.New(quiet, store, "", "ecdsa", 0, 1, map[string]ca.Profile{"default": {}})
	const strict, requireEAB, retryAfterSeconds = false, true, 1
	validator := va.New(quiet, httpPort, httpsPort, strict, c.Names.Address, store)
	front := wfe.New(quiet, store, validator, issuer, []string{"pebble.test"}, strict, requireEAB,
		retryAfterSeconds, retryAfterSeconds)
	c.Root, c.store = issuer.GetRootCert(0).Cert.Raw, store
	return front.Handler(), nil
}

// Suggest makes Pebble answer with a JSON object when it is asked about the renewal of a certificate (DER).
func (c *CA) Suggest(certificate []byte, response string) error {
	leaf, err := x509.ParseCertificate(certificate)
	if err != nil {
		return err
	}
	// The renewal has to be validated, but Pebble reuses one authorization in 100 even with PEBBLE_AUTHZREUSE=0.
	if issued := c.store.GetCertificateByDER(certificate); issued != nil {
		name := acme.Identifier{Type: acme.IdentifierDNS, Value: leaf.DNSNames[0]}
		if valid := c.store.FindValidAuthorization(issued.AccountID, name); valid != nil {
			valid.Lock()
			valid.Status = acme.StatusDeactivated
			valid.Unlock()
		}
	}
	return c.store.SetARIResponse(leaf.SerialNumber, response)
}
