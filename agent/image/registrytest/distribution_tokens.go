package registrytest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// access is what a token allows for one resource.
type access struct {
	Type    string   `json:"type"`
	Name    string   `json:"name"`
	Actions []string `json:"actions"`
}

// newSigner returns a signer of tokens, and writes the certificate with which the registry verifies them.
func newSigner(certificatePath string) (jose.Signer, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
	}
	template.Subject.CommonName = issuer
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	if err := os.WriteFile(certificatePath, text, 0o644); err != nil {
		return nil, err
	}
	chain := []string{base64.StdEncoding.EncodeToString(certificate)}
	options := new(jose.SignerOptions).WithType("JWT").WithHeader("x5c", chain)
	return jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key}, options)
}

// sign returns a token that is valid for five minutes.
func (d *Distribution) sign(user string, granted []access) (string, error) {
	now := time.Now().Unix()
	claims, err := json.Marshal(object{
		"iss": issuer, "sub": user, "aud": service, "iat": now, "nbf": now, "exp": now + 300, "jti": rand.Text(),
		"access": granted,
	})
	if err != nil {
		return "", err
	}
	signed, err := d.signer.Sign(claims)
	if err != nil {
		return "", err
	}
	return signed.CompactSerialize()
}

// issueToken responds with a token for what the client may do of all that it requests. Wrong credentials are an error;
// a scope that is not granted is only left out.
func (d *Distribution) issueToken(w http.ResponseWriter, req *http.Request) {
	user, password, hasLogin := req.BasicAuth()
	hasWrongLogin := hasLogin && (user != User || password != Password)
	if req.FormValue("service") != service || hasWrongLogin {
		fail(w, http.StatusUnauthorized, "UNAUTHORIZED", "incorrect username or password")
		return
	}
	granted := []access{}
	for scope := range strings.FieldsSeq(strings.Join(req.Form["scope"], " ")) {
		kind, rest, _ := strings.Cut(scope, ":")
		name, actions, _ := strings.Cut(rest, ":")
		if hasLogin {
			granted = append(granted, access{kind, name, strings.Split(actions, ",")})
		} else if !strings.HasPrefix(name, "private/") {
			granted = append(granted, access{kind, name, []string{"pull"}})
		}
	}
	token, err := d.sign(user, granted)
	if err != nil {
		fail(w, http.StatusInternalServerError, "UNKNOWN", err.Error())
		return
	}
	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(object{"token": token, "expires_in": 300})
}
